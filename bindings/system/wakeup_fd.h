/* SPDX-License-Identifier: MIT
**
** wakeup_fd.h - a descriptor that Lua code can make readable. It wakes a
** coroutine of a scheduler that can only wait for descriptors. */

#ifndef RAFT_BINDINGS_SYSTEM_WAKEUP_FD_H
#define RAFT_BINDINGS_SYSTEM_WAKEUP_FD_H

#include "base/types.h"
#include "bindings/compat.h"

/* Adds the function wakeup_fd (other) to the table on top of the stack. It
** returns a wakeup fd, or nil if no descriptor is left. If the descriptor
** 'other' is given, the wakeup fd is also readable while that one is, and
** outlives it.
**
**   wakeup:fd ()     nil if the wakeup fd is closed, or inherited through fork
**   wakeup:signal () makes it readable
**   wakeup:clear ()  undoes all signals
**   wakeup:close () */
void binding_wakeup_fd_open (lua_State *L);

#endif
