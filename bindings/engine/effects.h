/* SPDX-License-Identifier: MIT
**
** effects.h - effects and status of the engine as Lua tables.
**
** The tables have the field names of core/raft/raft.h. Each function pushes
** one value. */

#ifndef RAFT_BINDINGS_ENGINE_EFFECTS_H
#define RAFT_BINDINGS_ENGINE_EFFECTS_H

#include "bindings/value/field.h"
#include "raft/raft.h"

/* Pushes a list with one table per effect. The field 'kind' names the effect,
** such as "persist", and determines the other fields. */
void raft_effects_push (lua_State *L, const struct raft_effect *effects,
                        size_t count);

/* Pushes the engine's status as a Lua table. */
void raft_status_push (lua_State *L, const struct raft_status *status);

/* Pushes a configuration as a Lua table, with lists of member ids in the fields
** 'voters', 'outgoing' and 'learners'. */
void raft_configuration_push (lua_State *L,
                              const struct raft_configuration *value);

#endif
