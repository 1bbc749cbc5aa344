/* SPDX-License-Identifier: MIT
**
** compile.h - turns a type of raft.arguments into a shape (shape.h).
**
** A machine can pass any table, so this code checks each value. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_COMPILE_H
#define RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_COMPILE_H

#include "base/types.h"
#include "bindings/compat.h"

/* The primitive 'compile' of lua/raft/records/primitives.lua. */
int records_compile (lua_State *L);

#endif
