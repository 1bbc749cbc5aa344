/* SPDX-License-Identifier: MIT
**
** runaway.h - limits the harm of queries that spoil the machine. */

#ifndef RAFT_REPLICA_REQUESTS_RUNAWAY_H
#define RAFT_REPLICA_REQUESTS_RUNAWAY_H

#include "replica/requests/reads.h"

/* The latest such query. */
struct replica_runaway {
  uint64_t hash;           /* 0: the query may be asked again at once */
  struct raft_detail why;
  bool is_repeated;        /* an earlier one was still remembered */
  raft_time began_at;
  raft_time forgets_at;    /* RAFT_TIME_MAX until the machine is rebuilt */
  raft_time rests_until;
  unsigned cuts;           /* of queries whose clients had given up */
  raft_time cut_at;        /* the latest of those cuts */
};

/* Called for a query that a spoiled machine has returned. Fails the query if it
** is the cause, and otherwise makes it wait for the rebuilt machine. */
void replica_runaway_on_returned (struct replica *replica, uint32_t slot,
                                  const struct machine_request *request);
/* Fails the query in 'slot' and returns true, if it has just run away. */
bool replica_runaway_refuses (struct replica *replica, uint32_t slot);
/* Returns how much longer than a rebuild an abandoned query may run. */
raft_time replica_runaway_grace_us (const struct replica *replica);
void replica_process_runaway (struct replica *replica);
raft_time replica_rest_deadline (const struct replica *replica);

#endif
