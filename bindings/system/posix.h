/* SPDX-License-Identifier: MIT
**
** posix.h - system calls for processes, signals and the terminal.
**
** They change the whole process, so only the command luaraft uses them. The
** class raft.core.Posix in bindings/handles.lua describes each. */

#ifndef RAFT_BINDINGS_SYSTEM_POSIX_H
#define RAFT_BINDINGS_SYSTEM_POSIX_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds the table 'posix' to the table on top of the stack. */
void binding_posix_open (lua_State *L);

#endif
