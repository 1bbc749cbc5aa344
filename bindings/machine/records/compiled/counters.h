/* SPDX-License-Identifier: MIT
**
** counters.h - counts the bytes and the last id of a write, as the Lua function
** store.count does.
**
** Each write changes the counts by which a service enforces its quotas. So that
** a method in C (methods.h) need not call Lua for that, this module changes the
** same fields, and adds them to the undo log. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_COUNTERS_H
#define RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_COUNTERS_H

#include "bindings/machine/records/plan.h"

/* Pushes the upvalue UP_NOTES for a new method. */
void records_counters_push_notes (lua_State *L);
/* Only a method may call this. Leaves the work to the upvalue UP_COUNTER at a
** limit, which may then refuse the write. Leaves values on the stack. */
void records_counters_add (lua_State *L, const struct records_plan *plan);

#endif
