/* SPDX-License-Identifier: MIT
**
** repair.h - where --repair starts after a replay has differed. For choose.c
** only. */

#ifndef RAFT_REPLICA_SNAPSHOT_REPAIR_H
#define RAFT_REPLICA_SNAPSHOT_REPAIR_H

#include "base/types.h"

struct replica;

/* Called when the log is open. Returns whether the choice begins again, among
** the snapshots from before a replay that has differed. */
bool replica_repair_rewind (struct replica *replica);
/* Called when no snapshot is left to try. Offers the ignored ones, unless the
** member can do without a snapshot. */
void replica_repair_fall_back (struct replica *replica);
/* Deletes the ignored snapshots, and then calls opening.done. */
void replica_repair_finish (struct replica *replica);

#endif
