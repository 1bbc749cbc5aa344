/* SPDX-License-Identifier: MIT
**
** inspect.h - reads a part of a Lua machine's state, for 'luaraft state'. No
** member calls this. */

#ifndef RAFT_BINDINGS_MACHINE_REQUESTS_INSPECT_H
#define RAFT_BINDINGS_MACHINE_REQUESTS_INSPECT_H

#include "bindings/machine/internal.h"

/* Passes the encoded 'query' to member/state/look.lua, which runs in the
** machine's Lua state, and appends the encoded answer to request->bytes. After
** a failure it returns false, and stores the error in the request. */
bool machine_inspect (struct lua_machine *self, struct wire_view query,
                      struct machine_request *request);

#endif
