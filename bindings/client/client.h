/* SPDX-License-Identifier: MIT
**
** client.h - the client (core/uv/client/client.h) for Lua.
**
** Lua programs use it through lua/raft/client.lua. Only that Lua module runs
** the callbacks of a user's calls. The C code never does, not even when a
** client is garbage-collected. */

#ifndef RAFT_BINDINGS_CLIENT_H
#define RAFT_BINDINGS_CLIENT_H

#include "base/types.h"
#include "bindings/compat.h"

/* Adds three functions to the table on top of the stack. 'client' creates a
** raft.client userdata, or returns nil, message, code. 'now' reads the
** monotonic clock, and 'wall' returns the time since 1970, both in
** microseconds. */
void binding_client_open (lua_State *L);

#endif
