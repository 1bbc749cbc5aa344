/* SPDX-License-Identifier: MIT
**
** origins.h - where the latest errors of a watched machine were raised.
**
** The service library catches an error and raises it again, so only the message
** handler sees the user's stack. It is read without Lua code and without Lua's
** memory, both of which count against the machine's limits. */

#ifndef RAFT_BINDINGS_MACHINE_WATCH_ORIGINS_H
#define RAFT_BINDINGS_MACHINE_WATCH_ORIGINS_H

#include "base/types.h"
#include "bindings/compat.h"

#define MACHINE_ORIGINS_MAX 16 /* a later error replaces the oldest */

struct machine_origin {
  uint64_t error;          /* identifies the value that was raised */
  char thrower[LUA_IDSIZE]; /* the file that has called error(), or "" */
  char file[LUA_IDSIZE];   /* the innermost of the user's files, or "" */
  int line;
  bool is_assert; /* the raising function was called as assert; for advice */
  char traceback[1024];
};

/* A zeroed struct is empty. */
struct machine_origins {
  size_t count; /* including those that were replaced */
  struct machine_origin latest[MACHINE_ORIGINS_MAX];
};

/* Notes the origin of the error at stack index 1, unless that error was raised
** before. The caller is a message handler. 'error' is the stack index of Lua's
** function of that name. */
void machine_origins_add (lua_State *L, struct machine_origins *origins,
                          int error);
/* Pushes a table with the fields of the origin of the error at 'index'. It
** lacks those that are unknown. */
void machine_origins_push (lua_State *L, const struct machine_origins *origins,
                           int index);

#endif
