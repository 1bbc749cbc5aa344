/* SPDX-License-Identifier: MIT
**
** engine.h - the consensus engine (core/raft) for Lua. */

#ifndef RAFT_BINDINGS_ENGINE_ENGINE_H
#define RAFT_BINDINGS_ENGINE_ENGINE_H

#include "bindings/compat.h"

#include "base/types.h"

struct raft;

/* Adds two fields to the table on top of the stack: the function 'new', which
** creates a raft.engine userdata, and 'timings', a table of the engine's
** default timings in microseconds. */
void binding_engine_open (lua_State *L);
/* Returns the engine in the userdata at stack index 1. Raises an error if the
** engine was closed or has failed an assertion. */
struct raft *binding_engine_check (lua_State *L);

#endif
