/* SPDX-License-Identifier: MIT
**
** request.h - lets Lua send requests to a single member. */

#ifndef RAFT_BINDINGS_REQUEST_H
#define RAFT_BINDINGS_REQUEST_H

#include <lua.h>

#include "base/types.h"

/* Adds the functions 'ask' and 'connection' (see request.c) to the table on top
** of the stack. */
void binding_request_open (lua_State *L);

#endif
