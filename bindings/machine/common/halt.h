/* SPDX-License-Identifier: MIT
**
** halt.h - halts a machine after an error that other members might not get,
** such as running out of memory.
**
** If such an error became the result of a command, the states of the members
** would diverge. So the machine stops instead, and fails all later requests. */

#ifndef RAFT_BINDINGS_MACHINE_COMMON_HALT_H
#define RAFT_BINDINGS_MACHINE_COMMON_HALT_H

#include "bindings/machine/internal.h"

#define MACHINE_STACK_FULL                                                     \
  "the machine's stack is full: a recursion without end?"

/* Halts the machine: later requests fail with 'status' and the message 'why'.
** Does nothing if the machine has already halted. */
void machine_halt (struct lua_machine *self, int status, const char *why);
/* Halts the machine because memory has run out. */
void machine_halt_memory (struct lua_machine *self);
/* Halts the machine after an error (at stack index 'index') that bypassed the
** message handler of lua_pcall. Lua bypasses the handler only if memory ran out
** or the handler itself overflowed the stack. Allocates no memory. */
void machine_halt_unhandled (lua_State *L, struct lua_machine *self,
                             int index);
/* Fails the request with the status and the message of the halt. */
void machine_report_halt (struct lua_machine *self,
                          struct machine_request *request);

/* Whether the value at 'index' is a string that ends with 'words'. */
bool machine_ends_with (lua_State *L, int index, const char *words);
/* Whether the error at 'index' says that memory has run out. */
bool machine_lacks_memory (lua_State *L, int index);

#endif
