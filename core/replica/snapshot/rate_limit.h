/* SPDX-License-Identifier: MIT
**
** rate_limit.h - limits bytes per second.
**
** Invariant: the bytes that pass in any interval of length t are at most
**            limit * (t + RATE_AHEAD_US), plus the 'bytes' of the last call of
**            replica_rate_spend.
**
** The field 'paid' is the time at which all bytes so far would have passed at
** exactly the allowed rate. More data may pass once that time is at most
** RATE_AHEAD_US in the future. */

#ifndef RAFT_REPLICA_SNAPSHOT_RATE_LIMIT_H
#define RAFT_REPLICA_SNAPSHOT_RATE_LIMIT_H

#include "base/types.h"

/* Data may pass this much ahead of schedule, because timers are too coarse to
** pace each chunk of data exactly. */
#define RATE_AHEAD_US (10 * RAFT_MILLISECOND)

struct replica_rate_limit {
  uint64_t limit;      /* bytes per second */
  raft_time paid;
  raft_time fastest_us; /* the shortest sync so far, plus 1; 0: none yet */
};

/* Returns when the limit allows more data. That time may be in the past. */
raft_time replica_rate_next (const struct replica_rate_limit *rate);
/* Charges 'bytes' against the limit, which delays further data. */
void replica_rate_spend (struct replica_rate_limit *rate, raft_time now,
                         size_t bytes);
/* Reports that writing and syncing some data took 'took_us'. If that shows a
** saturated disk and 'may_pause' is set, further data is delayed. */
void replica_rate_on_sync (struct replica_rate_limit *rate, raft_time now,
                           raft_time took_us, bool may_pause);

#endif
