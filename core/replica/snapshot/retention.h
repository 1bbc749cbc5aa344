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

/* Called when 'member' reports progress with the snapshot of 'index'. */
void replica_retention_on_receiver (struct replica *replica, raft_id member,
                                    raft_index index);
/* Returns the index after which receivers need all entries; 0: none does. */
raft_index replica_retention_needed (struct replica *replica);
/* Called when the disk is full, or nearly so. Returns whether the log will give
** up files. */
bool replica_retention_give_up (struct replica *replica);
bool replica_retention_is_tight (const struct replica *replica);
/* Makes replica_process_retention apply the limits again. */
void replica_retention_review (struct replica *replica);
/* Shortens the log, if that is due. Called while no snapshot is being taken. */
void replica_process_retention (struct replica *replica);

#endif
