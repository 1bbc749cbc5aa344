/* SPDX-License-Identifier: MIT
**
** parts.h - histories that are divided into parts (core/check/parts.h) for Lua.
**
** Lua programs use it through lua/raft/check.lua. */

#ifndef RAFT_BINDINGS_PARTS_H
#define RAFT_BINDINGS_PARTS_H

#include "bindings/compat.h"

#include "base/types.h"

RAFT_HIDDEN_BEGIN

/* Adds the function 'parts' to the table on top of the stack. That function
** creates the userdata that splits a history by key. */
void binding_parts_open (lua_State *L);

RAFT_HIDDEN_END

#endif
