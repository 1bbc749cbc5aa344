/* SPDX-License-Identifier: MIT
**
** slow.h - for a runtime that can see how long a call of the machine runs. */

#ifndef RAFT_REPLICA_SLOW_H
#define RAFT_REPLICA_SLOW_H

#include "port/machine.h"

struct replica;

/* Returns whether to cancel this QUERY, which has been running for 'ran_us'. */
bool replica_should_cancel (const struct replica *replica,
                            const struct machine_request *query,
                            raft_time ran_us);
/* Warns that the machine is stalled in this APPLY or QUERY. 'place' is the line
** of the machine's code, or empty. */
void replica_warn_of_call (struct replica *replica,
                           const struct machine_request *request,
                           const char *place);
/* Returns whether the machine's state is not that of the applied index, because
** a query has spoiled it. */
bool replica_is_spoiled (const struct replica *replica);

#endif
