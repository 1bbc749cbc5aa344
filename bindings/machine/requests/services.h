/* SPDX-License-Identifier: MIT
**
** services.h - what a service needs beyond apply() and query(), from semantics
** 3 on.
**
** A plain machine only answers calls. A service also has timers and queries
** that wait, so it must tell the member when it needs its next tick, which
** topic a query waits for, and which topics a command has woken. */

#ifndef RAFT_BINDINGS_MACHINE_REQUESTS_SERVICES_H
#define RAFT_BINDINGS_MACHINE_REQUESTS_SERVICES_H

#include "bindings/machine/internal.h"

/* Pushes entry.wake for APPLY, and view.wait for QUERY. The arguments 'wake'
** and 'wait' below are the stack index of that function. */
void machine_push_signal (lua_State *L, const struct machine_job *job);
/* Pushes the table that query() receives as its argument 'view'. */
void machine_push_view (lua_State *L, const struct machine_entry *entry,
                        int wait);
/* Raises a refusal if the query on top of the stack is one that shows a
** service's timers or gauges, and the service does not guard it. */
void machine_guard_query (lua_State *L);
/* Returns the operator commands that a service neither defines nor guards, as
** in struct machine_signals. */
unsigned machine_find_admin_commands (lua_State *L);
/* Calls on_tick(), and pushes the result of the tick, which is nil. */
void machine_call_tick (lua_State *L, struct lua_machine *self,
                        const struct machine_entry *entry, int wake);
/* Calls next_tick() in a protected call, and sets the request's signals. */
void machine_ask_next_tick (struct machine_job *job);

#endif
