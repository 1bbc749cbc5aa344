/* SPDX-License-Identifier: MIT
**
** requests.h - performs the requests (port/machine.h) of a machine that is
** open: commands, queries, snapshots and state hashes. machine.c calls these
** functions. */

#ifndef RAFT_BINDINGS_MACHINE_REQUESTS_REQUESTS_H
#define RAFT_BINDINGS_MACHINE_REQUESTS_REQUESTS_H

#include "bindings/machine/internal.h"

/* Performs APPLY and QUERY (entries.c). */
void machine_perform_entries (struct lua_machine *self,
                              struct machine_request *request);
/* Performs the requests for snapshots and state hashes (snapshot.c). */
void machine_perform_snapshot (struct lua_machine *self,
                               struct machine_request *request);

#endif
