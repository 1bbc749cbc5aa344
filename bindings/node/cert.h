/* SPDX-License-Identifier: MIT
**
** cert.h - keys and certificates for Lua. */

#ifndef RAFT_BINDINGS_NODE_CERT_H
#define RAFT_BINDINGS_NODE_CERT_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds the functions cert_… to the table on top of the stack. */
void binding_cert_open (lua_State *L);

#endif
