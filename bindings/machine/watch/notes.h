/* SPDX-License-Identifier: MIT
**
** notes.h - what the watchers of some machines have noted (watcher.h).
**
** All machines of one simulated run share one struct machine_notes, which
** outlives their Lua states. A note is an encoded table. Of several notes with
** the same key, the first is kept and the others are only counted. */

#ifndef RAFT_BINDINGS_MACHINE_WATCH_NOTES_H
#define RAFT_BINDINGS_MACHINE_WATCH_NOTES_H

#include "base/buffer.h"
#include "base/types.h"
#include "bindings/compat.h"

/* A machine has about three notes for each handler, and one for each line that
** raises an error. Notes with further keys are dropped. */
#define MACHINE_NOTES_MAX 4096

/* Which invariants are checked. PACED depends on the CPU time that they take,
** so a run that must replay cannot use it. */
enum machine_invariants {
  MACHINE_INVARIANTS_ALL,
  MACHINE_INVARIANTS_PACED,
  MACHINE_INVARIANTS_NONE
};

struct machine_notes {
  raft_index index;           /* of the last entry that was watched */
  uint64_t trials;            /* of this version's restore() (links/change.c) */
  struct raft_buffer list;    /* an array of struct note (notes.c) */
  struct raft_buffer records; /* their encoded tables */
  char broken[512];           /* describes the first broken invariant, or "" */
  bool is_brief;              /* only invariants and errors are watched */
  enum machine_invariants invariants;
};

void machine_notes_init (struct machine_notes *notes);
void machine_notes_free (struct machine_notes *notes);
/* Adds 'count' to the note with this key. A new note gets the table at stack
** index 'record'. May raise a Lua error. */
void machine_notes_add (lua_State *L, struct machine_notes *notes, uint64_t key,
                        int record, uint64_t count);
/* Pushes the list of the notes, oldest first, without the first 'skipped'.
** Each has the field 'count'. */
void machine_notes_push (lua_State *L, const struct machine_notes *notes,
                         size_t skipped);

#endif
