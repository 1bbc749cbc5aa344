/* SPDX-License-Identifier: MIT
**
** open.h - loads the code of a machine into a new Lua state, and asks a machine
** that has files of its own which entries those already hold. */

#ifndef RAFT_BINDINGS_MACHINE_OPEN_H
#define RAFT_BINDINGS_MACHINE_OPEN_H

#include "bindings/machine/internal.h"

/* The last applied index and the code version that a machine has stored in its
** own files, as reported by its opened() method. A missing value is 0. */
struct machine_held {
  raft_index index;
  uint64_t version;
  bool has_files; /* the machine has the method opened() */
};

/* The protected call of MACHINE_OPEN. */
void machine_body_open (lua_State *L, struct machine_job *job);
/* Returns what the machine's opened() method reports, or zeros if there is no
** such method. This function may raise a Lua error, so the caller must be
** inside a protected call. */
struct machine_held machine_read_held (lua_State *L);

#endif
