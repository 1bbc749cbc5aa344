/* SPDX-License-Identifier: MIT
**
** history.h - reading recorded histories (core/history) for Lua.
**
** Lua programs use it through lua/raft/history.lua. */

#ifndef RAFT_BINDINGS_HISTORY_H
#define RAFT_BINDINGS_HISTORY_H

#include "bindings/compat.h"

#include "base/types.h"

struct history;

/* Adds two functions to the table on top of the stack. 'history' creates an
** empty raft.history userdata, and 'parse' parses one JSON or EDN value. */
void binding_history_open (lua_State *L);

/* Returns the history in the userdata at stack index 'index'. Raises an error
** if that value is not an open history. */
const struct history *binding_history_get (lua_State *L, int index);

#endif
