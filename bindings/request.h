/* SPDX-License-Identifier: MIT
**
** request.h - lets Lua send a single request to a single member. */

#ifndef RAFT_BINDINGS_REQUEST_H
#define RAFT_BINDINGS_REQUEST_H

#include <lua.h>

#include "base/types.h"

RAFT_HIDDEN_BEGIN

/* Adds the function 'ask', which sends such a request (see request.c), to the
** table on top of the stack. */
void binding_request_open (lua_State *L);

RAFT_HIDDEN_END

#endif
