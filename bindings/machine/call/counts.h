/* SPDX-License-Identifier: MIT
**
** counts.h - how often each handler of a service has run, and for how long.
**
** Operators want these metrics, but they differ between members, so the
** machine's code must not be able to see them.
**
** Rule: the counts are outside the Lua state, and no Lua code runs for them. So
**       they take no steps, and cannot make members differ.
** Rule: only the names that the service's class has get a row, so that a caller
**       can neither add rows nor put a text into the status. */

#ifndef RAFT_BINDINGS_MACHINE_CALL_COUNTS_H
#define RAFT_BINDINGS_MACHINE_CALL_COUNTS_H

#include <lua.h>

#include "port/machine.h"

struct lua_machine;
struct machine_counts;

/* Begins to count, if the instance is a service. A member that has no memory
** for the counts goes on without them. */
void machine_counts_open (lua_State *L, struct lua_machine *self);
void machine_counts_close (struct lua_machine *self);

/* Counts the command or query of a request at 'position', which has ended. */
void machine_counts_add_call (struct machine_counts *counts,
                              const struct machine_request *request,
                              size_t position);
/* Returns the row of the timer whose handler is at 'index', or NULL. */
struct machine_calls *machine_counts_find_timer (const struct lua_machine *self,
                                                 lua_State *L, int index);
/* Unless 'ok', the timer's error is on top of the stack. */
void machine_counts_add_timer (struct machine_calls *calls, bool ok,
                               lua_State *L, uint64_t took_ns);
/* The Lua function run_timer of lua/raft/service/primitives.lua. */
int machine_counts_run_timer (lua_State *L);

/* Adds the handlers that have run to a report. */
void machine_counts_report (const struct machine_counts *counts,
                            struct machine_report *report);

#endif
