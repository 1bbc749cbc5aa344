/* SPDX-License-Identifier: MIT
**
** inspect.h - reading a member's directory from Lua. */

#ifndef RAFT_BINDINGS_INSPECT_H
#define RAFT_BINDINGS_INSPECT_H

#include "base/types.h"
#include "bindings/compat.h"

/* Adds the functions survey and survey_entry (see inspect.c) to the table on
** top of the stack. */
void binding_inspect_open (lua_State *L);

#endif
