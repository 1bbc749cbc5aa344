/* SPDX-License-Identifier: MIT
**
** methods.h - the methods of a collection in C, from semantics 7 on.
**
** Even with the primitives of records/records.h, a method in Lua still checks
** its arguments and the schema in Lua. These methods do a usual call entirely
** in C, and "decline" any other by calling the Lua method.
** lua/raft/records/primitives.lua describes them. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_METHODS_H
#define RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_METHODS_H

#include "base/types.h"
#include "bindings/compat.h"

/* The primitives 'method' and 'convert'. Their upvalues are those of enum
** records_upvalue. */
int records_method (lua_State *L);
int records_convert (lua_State *L);

#endif
