/* SPDX-License-Identifier: MIT
**
** stall.h - the state of stall.c, which detects that the disk or the machine is
** too slow (a "stall"). */

#ifndef RAFT_REPLICA_STALL_H
#define RAFT_REPLICA_STALL_H

#include "base/types.h"

#define REPLICA_MARKS 64 /* maximum number of commit times kept */

/* The time at which an index was committed. */
struct replica_mark {
  raft_index index;
  raft_time time;
};

struct replica_stall {
  uint32_t mark_first;
  uint32_t mark_count;
  /* When to check again whether the pending disk sync has taken so long
  ** (limits.sync_stall_us) that it counts as a stall; RAFT_TIME_MAX: never. */
  raft_time sync_check;
  /* Age of the oldest unapplied commit at the last check. */
  raft_time apply_age;
  /* is_apply: the machine is stalled. is_sync: a disk sync is stalled. */
  bool is_apply;
  bool is_sync;
  bool is_reported;          /* the engine knows of the stall */
  struct replica_mark marks[REPLICA_MARKS]; /* a ring, oldest first */
};

/* Returns the age of the oldest unapplied commit, or 0 if there is none. */
static inline raft_time replica_stall_age (const struct replica_stall *stall,
                                           raft_time now) {
  return stall->mark_count > 0 ? now - stall->marks[stall->mark_first].time : 0;
}

#endif
