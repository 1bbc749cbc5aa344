/* SPDX-License-Identifier: MIT
**
** cancel.h - handles the calls that their client has given up. */

#ifndef RAFT_REPLICA_REQUESTS_CANCEL_H
#define RAFT_REPLICA_REQUESTS_CANCEL_H

#include "port/machine.h"
#include "replica/replies/replies.h"

/* The requests that a notification "cancel" names. */
struct cancelled {
  struct replica_caller sender;
  uint32_t ids[WIRE_CANCEL_MAX];
  size_t count;
};

void replica_read_cancelled (struct replica *replica,
                             const struct replica_connection *connection,
                             struct wire_view params,
                             struct cancelled *cancelled);
bool replica_is_cancelled (const struct cancelled *cancelled,
                           const struct replica_caller *caller);
/* Handles the notification "cancel". 'params' lists ids of requests on this
** connection. Ids that name no unanswered query or command are ignored. */
void replica_cancel (struct replica *replica,
                     const struct replica_connection *connection,
                     struct wire_view params);
/* Cancels the waiting commands of the connection 'number' at the time 'at'. */
void replica_cancel_commands_at (struct replica *replica, uint64_t number,
                                 raft_time at);
/* Called when the client of the connection 'number' has stopped sending.
** 'is_closed' says that no answer can reach it either. */
void replica_give_up_connection (struct replica *replica, uint64_t number,
                                 bool is_closed);
/* Returns whether no client waits for this query, which the machine has. */
bool replica_is_given_up (const struct replica *replica,
                          const struct machine_request *query);

#endif
