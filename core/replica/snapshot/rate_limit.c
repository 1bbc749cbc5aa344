/* SPDX-License-Identifier: MIT
**
** rate_limit.c - limits bytes per second. */

#include "replica/snapshot/rate_limit.h"

/* An SSD that is not saturated writes and syncs 1 MiB in less than this. */
#define SLOW_US (10 * RAFT_MILLISECOND)
#define BACK_OFF_FACTOR 8
#define BACK_OFF_MAX_US RAFT_SECOND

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

void replica_rate_back_off (struct replica_rate_limit *rate, raft_time now,
                            raft_time took_us) {
  raft_time pause = BACK_OFF_FACTOR * took_us;
  raft_time until = now + (pause < BACK_OFF_MAX_US ? pause : BACK_OFF_MAX_US);
  if (took_us > SLOW_US && rate->paid < until) {
    rate->paid = until;
  }
}
