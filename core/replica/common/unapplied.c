/* SPDX-License-Identifier: MIT
**
** unapplied.c - when the entries that are not applied yet were committed, so
** that replica/stall.c can tell that the machine is too slow.
**
** To know the age of an unapplied entry, the member records the time of each
** commit in a ring of REPLICA_MARKS records. Commits that are close in time
** share a record, so that the ring can span the whole age limit,
** apply_stall_us. */

#include "replica/internal.h"

static struct replica_mark *stall_mark (struct replica_stall *stall,
                                        uint32_t position) {
  return &stall->marks[(stall->mark_first + position) % REPLICA_MARKS];
}

void replica_stall_committed (struct replica *replica, raft_index index) {
  struct replica_stall *stall = &replica->stall;
  raft_time step = replica->options.limits.apply_stall_us / REPLICA_MARKS;
  if (stall->mark_count > 0) {
    struct replica_mark *newest = stall_mark (stall, stall->mark_count - 1);
    if (stall->mark_count == REPLICA_MARKS
        || replica->now - newest->time < step) {
      newest->index = index;
      return;
    }
  }
  stall_mark (stall, stall->mark_count)->index = index;
  stall_mark (stall, stall->mark_count)->time = replica->now;
  stall->mark_count++;
}

void replica_stall_applied (struct replica *replica, raft_index applied) {
  struct replica_stall *stall = &replica->stall;
  while (stall->mark_count > 0 && stall_mark (stall, 0)->index <= applied) {
    stall->mark_first = (stall->mark_first + 1) % REPLICA_MARKS;
    stall->mark_count--;
  }
}
