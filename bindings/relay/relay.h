/* SPDX-License-Identifier: MIT
**
** relay.h - network namespaces, and the packets between them. */

#ifndef RAFT_BINDINGS_RELAY_RELAY_H
#define RAFT_BINDINGS_RELAY_RELAY_H

#include "base/types.h"
#include "bindings/compat.h"

/* Adds the table "relay" to the table on top of the stack. */
void binding_relay_open (lua_State *L);

#endif
