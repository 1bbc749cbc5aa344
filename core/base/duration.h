/* SPDX-License-Identifier: MIT
**
** duration.h - a histogram of durations with their sum and maximum.
**
** Invariant: a duration of t microseconds is counted in the first bucket i with
** t <= 2^i, or in the last bucket if t is too large for all others. */

#ifndef RAFT_BASE_DURATION_H
#define RAFT_BASE_DURATION_H

#include "base/types.h"

#define RAFT_DURATION_BUCKETS 24 /* the last bucket: more than 4 s */

struct raft_durations {
  uint64_t buckets[RAFT_DURATION_BUCKETS];
  uint64_t total;   /* sum, in microseconds */
  uint64_t longest; /* in microseconds */
};

void raft_durations_add (struct raft_durations *durations, raft_time took);

#endif
