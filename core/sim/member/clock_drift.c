/* SPDX-License-Identifier: MIT
**
** clock_drift.c - converting between simulated time and the time of a drifting
** clock. */

#include "sim/member/clock_drift.h"

#include "base/panic.h"

/* sim_drift_until ignores the drift for waits longer than this, because its
** multiplication would overflow. A timer that far ahead may therefore fire
** early or late. */
#define FAR ((raft_time)1 << 42)

void sim_drift_init (struct sim_drift *drift, raft_time now) {
  drift->rate = SIM_DRIFT_ONE;
  drift->since = now;
  drift->from = now;
}

void sim_drift_set (struct sim_drift *drift, raft_time now, bool is_slower,
                    uint64_t parts) {
  raft_assert (parts <= (is_slower ? SIM_DRIFT_SLOWEST : SIM_DRIFT_FASTEST));
  drift->from = sim_drift_now (drift, now);
  drift->since = now;
  drift->rate = is_slower ? SIM_DRIFT_ONE - parts : SIM_DRIFT_ONE + parts;
}

raft_time sim_drift_until (const struct sim_drift *drift, raft_time time) {
  raft_time wait = time > drift->from ? time - drift->from : 0;
  if (drift->rate == SIM_DRIFT_ONE || wait > FAR) {
    return drift->since + wait;
  }
  return drift->since
         + (wait * SIM_DRIFT_ONE + drift->rate - 1) / drift->rate;
}
