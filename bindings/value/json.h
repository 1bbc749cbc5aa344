/* SPDX-License-Identifier: MIT
**
** json.h - lets Lua read JSON with the parser of core/history.
**
** Lua programs use it through lua/raft/internal/support/json.lua. */

#ifndef RAFT_BINDINGS_JSON_H
#define RAFT_BINDINGS_JSON_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds the function 'read_json' to the table on top of the stack. It takes a
** text, and returns true and the value, or nil, a message and the position of
** the mistake, from 1. */
void binding_json_open (lua_State *L);

#endif
