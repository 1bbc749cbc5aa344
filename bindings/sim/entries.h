/* SPDX-License-Identifier: MIT
**
** entries.h - keeps what the machines of a simulated run were asked to do, so
** that a failure can be replayed on one machine (member/state/story.lua).
**
** Each entry is kept once, when the first member applies it. A query is kept
** only if its member has applied all of these entries. The queries of the
** simulator's own checks have no 'done', and are not kept. */

#ifndef RAFT_BINDINGS_SIM_ENTRIES_H
#define RAFT_BINDINGS_SIM_ENTRIES_H

#include "bindings/compat.h"
#include "port/machine.h"

struct kept_entries {
  bool is_on;               /* ends when memory runs out */
  raft_index index;         /* of the last command, tick or upgrade */
  struct raft_buffer list;  /* an array of struct kept_entry (entries.c) */
  struct raft_buffer bytes; /* their payloads and callers */
};

void kept_entries_init (struct kept_entries *kept);
void kept_entries_free (struct kept_entries *kept);
/* Notes a request that a machine is about to perform. 'now' counts from the
** start of the run, as the times of a schedule do. */
void kept_entries_add (struct kept_entries *kept,
                       const struct machine_request *request, raft_time now);
/* Notes that the upgrade which the entry 'proposed' has begun takes effect. */
void kept_entries_switch (struct kept_entries *kept, raft_index proposed);
/* Pushes a list of raft.story.Entry, which is empty unless all were kept. */
void kept_entries_push (lua_State *L, const struct kept_entries *kept);

#endif
