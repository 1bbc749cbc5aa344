/* SPDX-License-Identifier: MIT
**
** cancel.h - ends the waiting queries that their client has given up. */

#ifndef RAFT_REPLICA_REQUESTS_CANCEL_H
#define RAFT_REPLICA_REQUESTS_CANCEL_H

#include "replica/replies/replies.h"

RAFT_HIDDEN_BEGIN

/* Handles the notification "cancel". 'params' lists ids of requests on this
** connection. Ids that name no unanswered query with a wait are ignored. */
void replica_cancel_waits (struct replica *replica,
                           const struct replica_connection *connection,
                           struct wire_view params);

RAFT_HIDDEN_END

#endif
