/* SPDX-License-Identifier: MIT
**
** check.h - the linearizability check (core/check) for Lua.
**
** Lua programs use it through lua/raft/check.lua. */

#ifndef RAFT_BINDINGS_CHECK_H
#define RAFT_BINDINGS_CHECK_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds the function 'check', which creates a linearizability search, to the
** table on top of the stack. */
void binding_check_open (lua_State *L);

/* Adds the operations and events of a history to a search. Returns RAFT_OK or
** an error code. */
struct check;
typedef int binding_check_fill (struct check *check, const void *context);

/* Creates a linearizability search over 'count' operations and pushes it. The
** callback 'fill' adds the operations, and runs under a guard that catches
** failed assertions (base/panic.h). On failure, pushes nil, message and code
** instead. Returns the number of values pushed. 'context' is passed to 'fill'.
** The table at stack index 'options' holds the fields initial, states, bytes,
** fail_at and exact (see check.c). */
int binding_check_push (lua_State *L, int options, uint32_t count,
                        binding_check_fill *fill, const void *context);

/* Returns the enum check_action named by the string at stack index 'index'. */
int binding_check_action (lua_State *L, int index);
const char *binding_check_action_name (int action);

#endif
