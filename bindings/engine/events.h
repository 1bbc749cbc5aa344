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

/* Converts the Lua table at 'index' to an event. The field 'kind' names the
** event, such as "propose", and determines which other fields are read. */
void raft_event_read (lua_State *L, int index, struct raft_event *event);

/* Reads the engine's options from the Lua table at 'index'. Also sets *now to
** the engine's start time, and *random to the seed of its first election
** timeout. */
void raft_options_read (lua_State *L, int index, struct raft_options *options,
                        raft_time *now, uint64_t *random);

/* Reads the state recovered from disk from the Lua table at 'index'. The list
** 'runs' gives the terms of the log: { first = 4, term = 2 } means that the
** entries from index 4 up to the next run have term 2. */
void raft_recovered_read (lua_State *L, int index,
                          struct raft_recovered *recovered);

#endif
