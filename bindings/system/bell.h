/* SPDX-License-Identifier: MIT
**
** bell.h - a descriptor that Lua code can make readable. It wakes a coroutine
** of a scheduler that can only wait for descriptors. */

#ifndef RAFT_BINDINGS_SYSTEM_BELL_H
#define RAFT_BINDINGS_SYSTEM_BELL_H

#include "base/types.h"
#include "bindings/compat.h"

/* Adds the function bell (other) to the table on top of the stack. It returns a
** bell, or nil if no descriptor is left. If the descriptor 'other' is given,
** the bell is also readable while that one is, and outlives it.
**
**   bell:fd ()     nil if the bell is closed, or inherited through fork
**   bell:ring ()   makes it readable
**   bell:clear ()  undoes all rings
**   bell:close () */
void binding_bell_open (lua_State *L);

#endif
