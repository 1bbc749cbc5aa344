/* SPDX-License-Identifier: MIT
**
** supervisor.h - runs a program and answers its system calls. */

#ifndef RAFT_BINDINGS_SUPERVISOR_SUPERVISOR_H
#define RAFT_BINDINGS_SUPERVISOR_SUPERVISOR_H

#include "base/types.h"
#include "bindings/compat.h"

/* Adds the table "supervisor" to the table on top of the stack. */
void binding_supervisor_open (lua_State *L);

#endif
