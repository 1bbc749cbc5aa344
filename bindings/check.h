/* SPDX-License-Identifier: MIT
**
** check.h - the linearizability check (core/check) for Lua.
**
** Lua programs use it through lua/raft/check.lua. */

#ifndef RAFT_BINDINGS_CHECK_H
#define RAFT_BINDINGS_CHECK_H

#include "bindings/compat.h"

#include "base/types.h"

RAFT_HIDDEN_BEGIN

/* Adds check (history) -> search to the table on top of the stack. */
void binding_check_open (lua_State *L);

/* Adds the operations and events of a history to a search. Returns RAFT_OK or
** an error code. */
struct check;
typedef int binding_check_fill (struct check *check, const void *context);

/* Pushes a search over 'count' operations, which 'fill' adds to it under a
** guard, or nil, message and code; returns the number of values. The table at
** 'options' has the fields initial, states, bytes, fail_at and exact of
** check(). */
int binding_check_push (lua_State *L, int options, uint32_t count,
                        binding_check_fill *fill, const void *context);

/* Returns the action that the string at 'index' of the stack names. */
int binding_check_action (lua_State *L, int index);

RAFT_HIDDEN_END

#endif
