/* SPDX-License-Identifier: MIT
**
** look.h - reads a part of a Lua machine's state, for 'luaraft state'. No
** member calls this. */

#ifndef RAFT_BINDINGS_MACHINE_REQUESTS_LOOK_H
#define RAFT_BINDINGS_MACHINE_REQUESTS_LOOK_H

#include "bindings/machine/inside.h"

/* Passes the encoded 'question' to member/state/look.lua, which runs in the
** machine's Lua state, and appends the encoded answer to request->bytes. After
** a failure it returns false, and stores the error in the request. */
bool machine_look (struct lua_machine *self, struct wire_view question,
                   struct machine_request *request);

#endif
