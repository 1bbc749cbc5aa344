/* SPDX-License-Identifier: MIT
**
** fingerprint.h - tells whether a Lua value has changed.
**
** Unlike the hash of a state (common/hash.h), a fingerprint accepts any value,
** has a limit on its cost, and has a meaning only within one Lua state. */

#ifndef RAFT_BINDINGS_MACHINE_WATCH_FINGERPRINT_H
#define RAFT_BINDINGS_MACHINE_WATCH_FINGERPRINT_H

#include "base/types.h"
#include "bindings/compat.h"

/* The Lua function fingerprint (value, steps) -> number, steps that are left.
** Returns nothing if the steps do not suffice. A key, a value, a whole compact
** map and 64 bytes of a string take one step each. No metamethod runs. */
int machine_fingerprint (lua_State *L);

#endif
