/* SPDX-License-Identifier: MIT
**
** events.h - reading events, options and recovered states from Lua tables.
**
** The tables have the field names of core/raft/raft.h. The C arrays that an
** event points to are allocated as userdata that stay on the Lua stack. So they
** are valid until the C function returns, and nothing leaks when an error is
** raised. */

#ifndef RAFT_BINDINGS_ENGINE_EVENTS_H
#define RAFT_BINDINGS_ENGINE_EVENTS_H

#include "bindings/value/field.h"
#include "raft/raft.h"

RAFT_HIDDEN_BEGIN

/* Reads an event from a table such as
** { kind = "propose", now = 7, wall = 0, random = 1,
**   entries = { { kind = "command", size = 100, checksum = 1 } } } */
void raft_event_read (lua_State *L, int index, struct raft_event *event);

/* Reads engine options from a table such as
** { id = 1, election_us = 250000, limits = { entry_bytes = 100 },
**   trace_levels = 31, now = 0, random = 1 } */
void raft_options_read (lua_State *L, int index, struct raft_options *options,
                        raft_time *now, uint64_t *random);

/* Reads the state recovered from disk from a table such as
** { term = 1, vote = 0, runs = { { first = 1, term = 1 } }, last_index = 1,
**   configuration = { voters = { 1, 2, 3 } }, configuration_index = 1 } */
void raft_recovered_read (lua_State *L, int index,
                          struct raft_recovered *recovered);

RAFT_HIDDEN_END

#endif
