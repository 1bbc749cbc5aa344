/* SPDX-License-Identifier: MIT
**
** work.h - cheap tests of whether the module that serves requests has work.
**
** replica/pending.c states the rules for these tests. */

#ifndef RAFT_REPLICA_REQUESTS_WORK_H
#define RAFT_REPLICA_REQUESTS_WORK_H

#include "replica/inside.h"
#include "replica/requests/inside.h"

static inline bool replica_reads_may_work (const struct replica *replica) {
  const struct replica_reads *reads = &replica->requests->reads;
  return reads->lists[READ_APPLYING].first != 0
         || reads->lists[READ_READY].first != 0;
}

static inline raft_time replica_keep_alive_deadline (
  const struct replica *replica) {
  return replica->requests->keep_alive_at;
}

/* Returns whether proposals or reads have arrived since replica_flush last
** ran. */
static inline bool replica_has_requests (const struct replica *replica) {
  const struct replica_requests *requests = replica->requests;
  return requests->calls.proposal_count > 0
         || requests->reads.lists[READ_INTAKE].count > 0;
}

#endif
