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

/* The latest keys that "cancel_keys" has named. A command may arrive after its
** cancellation, which takes another connection. */
struct cancelled_keys {
  uint64_t names[WIRE_CANCEL_MAX]; /* a ring; 0: free */
  size_t next;
  raft_time until; /* then all are forgotten */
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
/* Returns a hash of a client's idempotency key, which is never 0. */
uint64_t replica_name_of_key (struct wire_view client, struct wire_view key);
/* Cancels the command whose key has this name, on any connection. */
void replica_cancel_key (struct replica *replica, uint64_t name);
/* Returns true if the key of this new command was cancelled, but only once: the
** command may be a repetition that its client wants. */
bool replica_take_cancelled_key (struct replica *replica,
                                 const struct wire_entry *entry);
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
