/* SPDX-License-Identifier: MIT
**
** rate_limit.c - limits the bytes per second of snapshots, so that they leave
** room for the log and for heartbeats.
**
** Instead of counting tokens, the limit keeps the time at which all bytes so
** far would have passed at the allowed rate. More may pass when that time is
** near. An unusually slow sync moves that time ahead, so that a snapshot pauses
** while the disk is saturated. */

#include "replica/snapshot/rate_limit.h"

/* A sync shows a saturated disk if it takes longer than SLOW_US, and
** SLOW_FACTOR times as long as the fastest sync. Pausing would not help a disk
** that is always slow. */
#define SLOW_US (10 * RAFT_MILLISECOND)
#define SLOW_FACTOR 4
#define PAUSE_FACTOR 8
#define PAUSE_MAX_US RAFT_SECOND

raft_time replica_rate_next (const struct replica_rate_limit *rate) {
  return rate->paid > RATE_AHEAD_US ? rate->paid - RATE_AHEAD_US : 0;
}

void replica_rate_spend (struct replica_rate_limit *rate, raft_time now,
                         size_t bytes) {
  if (rate->paid < now) {
    rate->paid = now;
  }
  rate->paid += (uint64_t)bytes * RAFT_SECOND / rate->limit;
}

void replica_rate_on_sync (struct replica_rate_limit *rate, raft_time now,
                           raft_time took_us, bool may_pause) {
  raft_time pause = PAUSE_FACTOR * took_us;
  raft_time until = now + (pause < PAUSE_MAX_US ? pause : PAUSE_MAX_US);
  if (rate->fastest_us == 0 || took_us < rate->fastest_us) {
    rate->fastest_us = took_us + 1;
  }
  if (may_pause && took_us > SLOW_US && took_us > SLOW_FACTOR * rate->fastest_us
      && rate->paid < until) {
    rate->paid = until;
  }
}
