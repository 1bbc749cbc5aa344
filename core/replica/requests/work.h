/* SPDX-License-Identifier: MIT
**
** work.h - tests whether reads may have pending work.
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

#endif
