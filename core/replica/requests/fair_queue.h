/* SPDX-License-Identifier: MIT
**
** fair_queue.h - the proposals that wait until the machine has time for
** them. */

#ifndef RAFT_REPLICA_REQUESTS_FAIR_QUEUE_H
#define RAFT_REPLICA_REQUESTS_FAIR_QUEUE_H

#include "port/machine.h"
#include "replica/replies/replies.h"
#include "replica/replies/retries.h"

/* A flow is in FLOWS_ORDERED, or in both of the other lists. */
enum flow_list_name {
  FLOWS_TURNS,  /* the first flow is served next */
  FLOWS_OLDEST, /* by how long ago their oldest proposal had a turn */
  /* By the arrival of their oldest proposal: the flows of callers that have
  ** left, and all flows with REPLICA_ABANDONED_KEEP. */
  FLOWS_ORDERED,
  FLOWS_LISTS
};

struct flow_list {
  struct replica_flow *first, *last;
  uint32_t count;
};

struct replica_fair_queue {
  struct flow_list lists[FLOWS_LISTS];
  uint64_t arrivals;      /* the number of the latest proposal */
  uint64_t newest_queued; /* the highest number of a command that had a turn */
  uint64_t other_turns;   /* turns for which the oldest caller has had none */
  uint32_t rounds;        /* how often the flows were served */
  /* The commands with a session or a key. 'index' counts their attempts. */
  struct replica_commands attempts;
  size_t count;           /* proposals in all flows */
  uint64_t bytes;         /* their weight */
  uint64_t work_changes;  /* replica_work_changes when they were last served */
  bool needs_flush;       /* the queue has proposals from flows */
};

/* Queues a client's proposal, or lets it wait in the flow of its connection.
** The caller answers after an error: RAFT_ENOMEM, RAFT_EOVERLOADED. */
int replica_fair_queue_propose (struct replica *replica,
                                struct replica_caller *caller,
                                const struct wire_entry *entry);
/* Returns a hash of a client's idempotency key, which is never 0. */
uint64_t replica_name_of_key (struct wire_view client, struct wire_view key);
/* Marks the waiting commands whose key has this replica_name_of_key. */
void replica_fair_queue_cancel_key (struct replica *replica, uint64_t name);
uint64_t replica_fair_queue_bytes (const struct replica *replica);
/* Queues the waiting proposals for which the machine has time now. */
bool replica_process_fair_queue (struct replica *replica);
raft_time replica_fair_queue_deadline (const struct replica *replica);
/* Answers all waiting proposals with the error 'status'. */
void replica_fair_queue_refuse (struct replica *replica, int status);
void replica_fair_queue_free (struct replica *replica);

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
