/* SPDX-License-Identifier: MIT
**
** parts.h - lets Lua divide a history into one part per key, so that each part
** is checked for linearizability on its own (core/check/parts.h).
**
** Lua programs use it through lua/raft/check.lua. */

#ifndef RAFT_BINDINGS_PARTS_H
#define RAFT_BINDINGS_PARTS_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds the function 'parts' to the table on top of the stack. That function
** creates the userdata that splits a history by key. */
void binding_parts_open (lua_State *L);

#endif
