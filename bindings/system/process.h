/* SPDX-License-Identifier: MIT
**
** process.h - child processes for Lua. */

#ifndef RAFT_BINDINGS_SYSTEM_PROCESS_H
#define RAFT_BINDINGS_SYSTEM_PROCESS_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds process_start, poll and sockets to the table on top of the stack. */
void binding_process_open (lua_State *L);

#endif
