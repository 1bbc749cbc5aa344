/* SPDX-License-Identifier: MIT
**
** pending.h - which parts of a member may have work: the state of pending.c. */

#ifndef RAFT_REPLICA_PENDING_H
#define RAFT_REPLICA_PENDING_H

#include "base/types.h"

enum replica_part {
  PART_LOG = 1 << 0,
  PART_PEERS = 1 << 1,
  PART_LOADS = 1 << 2,
  PART_SNAPSHOTS = 1 << 3,
  PART_APPLY = 1 << 4,
  PART_SESSIONS = 1 << 5,
  PART_READS = 1 << 6,
  PART_STALL = 1 << 7,
  PART_CHANGE = 1 << 8,
  PART_TRANSFER = 1 << 9,
  PART_MEMBERS = 1 << 10,
  PART_FEATURES = 1 << 11,
  PART_UPGRADE = 1 << 12,
  PART_ALL = (1 << 13) - 1
};

struct replica_pending {
  unsigned unsettled; /* the parts to be tested, a set of enum replica_part */
  /* Nothing was unsettled since replica_flush last found no work. */
  bool is_flushed;
  /* When all parts are tested again: the earliest of the deadlines below and
  ** of the member's 'retry_at'. */
  raft_time until;
  /* The deadlines of the parts that can have one while they are settled. */
  raft_time snapshots_at;
  raft_time stall_at;
  raft_time upgrade_at;
};

#endif
