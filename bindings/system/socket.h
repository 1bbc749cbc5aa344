/* SPDX-License-Identifier: MIT
**
** socket.h - TCP sockets that never block. */

#ifndef RAFT_BINDINGS_SYSTEM_SOCKET_H
#define RAFT_BINDINGS_SYSTEM_SOCKET_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds socket_connect and socket_listen to the table on top of the stack. */
void binding_socket_open (lua_State *L);

/* Pushes the results of socket_listen for the arguments 1 and 2. Returns the
** listener's descriptor, or NULL. A caller that takes it over sets it to -1. */
int *binding_socket_listen (lua_State *L);

#endif
