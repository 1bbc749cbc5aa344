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

RAFT_HIDDEN_BEGIN

/* Pushes { { kind = "persist", ticket = 1, term = 2, vote = 1, … }, … } */
void raft_effects_push (lua_State *L, const struct raft_effect *effects,
                        size_t count);

/* Pushes { role = "leader", term = 2, commit = 7, members = { … }, … } */
void raft_status_push (lua_State *L, const struct raft_status *status);

/* Pushes { voters = { 1, 2, 3 }, outgoing = {}, learners = {}, lease_us = 0
** } */
void raft_configuration_push (lua_State *L,
                              const struct raft_configuration *value);

RAFT_HIDDEN_END

#endif
