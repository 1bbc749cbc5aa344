/* SPDX-License-Identifier: MIT
**
** clock_drift.h - a monotonic clock that runs faster or slower than simulated
** time.
**
** Invariant: the clock never jumps and never runs backwards, even when its
**            rate changes. (Wall clocks jump, see sim_member.wall_offset.) */

#ifndef RAFT_SIM_MEMBER_CLOCK_DRIFT_H
#define RAFT_SIM_MEMBER_CLOCK_DRIFT_H

#include "base/panic.h"
#include "base/types.h"

#define SIM_DRIFT_ONE 1000000   /* rate of a correct clock */
#define SIM_DRIFT_MAX 50000     /* largest random deviation from it: 5 % */
/* A script may let a clock run at half or twice the speed. */
#define SIM_DRIFT_SLOWEST 500000
#define SIM_DRIFT_FASTEST 1000000

struct sim_drift {
  uint64_t rate; /* microseconds of this clock per second of simulated time */
  raft_time since;   /* simulated time at which this rate began */
  raft_time from;    /* the reading of this clock at 'since' */
};

void sim_drift_init (struct sim_drift *drift, raft_time now);
/* Makes the clock run 'parts' per million slower or faster than simulated time
** from now on. A 'parts' of 0 ends the drift. */
void sim_drift_set (struct sim_drift *drift, raft_time now, bool is_slower,
                    uint64_t parts);
/* What the clock shows at simulated time 'now'. */
static inline raft_time sim_drift_now (const struct sim_drift *drift,
                                       raft_time now) {
  raft_time passed = now - drift->since;
  raft_assert (now >= drift->since);
  return drift->from
         + (drift->rate == SIM_DRIFT_ONE
              ? passed
              : passed * drift->rate / SIM_DRIFT_ONE);
}

/* The first simulated time at which the clock shows 'time' or later. */
raft_time sim_drift_until (const struct sim_drift *drift, raft_time time);

#endif
