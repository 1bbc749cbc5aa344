/* SPDX-License-Identifier: MIT
**
** history.h - what a member keeps only for 'luaraft state', dry runs and
** repairs. For this directory only. */

#ifndef RAFT_REPLICA_SNAPSHOT_HISTORY_H
#define RAFT_REPLICA_SNAPSHOT_HISTORY_H

#include "base/types.h"

struct replica;

struct replica_history {
  raft_index index;      /* of the third snapshot; 0: none */
  raft_time short_until; /* disk space counts as short before this time */
  bool must_go;          /* space has become short, and nothing is freed yet */
};

/* Returns whether to keep this snapshot as the third. A cleanup offers those
** that it would delete, oldest first. */
bool replica_history_adopt (struct replica *replica, raft_index index);
/* Returns whether to keep this snapshot, because a repair can start there. */
bool replica_history_is_good (const struct replica *replica, raft_index index);
/* Called when a snapshot has found the disk full. Returns whether any files
** will go. */
bool replica_history_make_room (struct replica *replica);
/* Frees the space, if that is due. Called while no snapshot is being taken. */
void replica_process_history (struct replica *replica);

#endif
