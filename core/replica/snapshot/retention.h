/* SPDX-License-Identifier: MIT
**
** retention.h - how much of the log stays behind the newest regular snapshot.
** For this directory only. */

#ifndef RAFT_REPLICA_SNAPSHOT_RETENTION_H
#define RAFT_REPLICA_SNAPSHOT_RETENTION_H

#include "replica/replica.h"

/* A follower that is receiving a snapshot, or the entries after it. */
struct retention_receiver {
  raft_id member;
  raft_term term;   /* of this leader */
  raft_index index; /* it needs the entries after this one */
  uint64_t lag;     /* its least so far, in entries */
  raft_time until;  /* when it is given up, unless 'lag' falls */
};

struct replica_retention {
  raft_time tight_until; /* the disk counts as nearly full before this time */
  bool is_due;           /* the log may hold more than it should */
  raft_time check_at;    /* when to look at the receivers again */
  size_t receiver_count;
  struct retention_receiver receivers[REPLICA_PEERS_MAX];
};

struct replica_history {
  raft_index index;      /* of the third snapshot; 0: none */
  raft_time short_until; /* disk space counts as short before this time */
  bool must_go;          /* space has become short, and nothing is freed yet */
};

#endif
