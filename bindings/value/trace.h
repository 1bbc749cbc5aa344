/* SPDX-License-Identifier: MIT
**
** trace.h - trace records as Lua tables, the same for members and
** simulations. */

#ifndef RAFT_BINDINGS_VALUE_TRACE_H
#define RAFT_BINDINGS_VALUE_TRACE_H

#include "base/trace.h"
#include "bindings/compat.h"

/* Pushes a trace record as a table with its time, member, term, kind and level.
** The values that depend on the kind are in the nested table 'fields'. Times
** are microseconds of the monotonic clock. */
void binding_trace_push (lua_State *L, const struct raft_trace *trace);

#endif
