/* SPDX-License-Identifier: MIT
**
** entry_time.c - the times that a leader gives to new entries.
**
** Each entry carries a time, normally the leader's wall clock. Entry times
** never decrease, so a jump into the future cannot be undone. Such a jump also
** expires client sessions early. Two rules limit the harm of wrong clocks:
**
** - An entry's time exceeds that of the previous entry by at most the elapsed
**   monotonic time plus the limit clock_step_us. A larger step is allowed only
**   if the median of the voters' known wall clocks confirms the step.
** - If the latest entry time is more than clock_step_us ahead of the wall
**   clocks, entry times advance at 15/16 of real time until the clocks catch
**   up. */

#include "raft/state.h"

#define SLEW 16

static bool differ (const struct raft *raft, raft_time a, raft_time b) {
  return (a > b ? a - b : b - a) > raft->options.limits.clock_step_us;
}

/* Returns the median wall clock of the voters, leaving out voters that have
** never reported theirs. Another voter's clock is estimated as its last report
** plus the time since that report arrived. So network delay makes that clock
** appear to be behind, never ahead. */
static raft_time majority_clock (const struct raft *raft, raft_time now,
                                 raft_time wall) {
  const struct raft_id_set *voters = &raft->membership.latest.voters;
  uint64_t clocks[RAFT_MEMBERS_MAX];
  uint32_t count = 0;
  for (uint32_t i = 0; i < voters->count; i++) {
    const struct raft_measured *other = raft_measured_of (raft, voters->ids[i]);
    if (voters->ids[i] == raft->options.id) {
      clocks[count++] = wall;
    } else if (other != NULL && other->reported != 0) {
      clocks[count++] = other->report.wall + (now - other->reported);
    }
  }
  return count > 0 ? raft_quorum_reached (clocks, count) : wall;
}

void raft_note_entry_time (struct raft *raft, raft_time time) {
  if (time > raft->time_floor) {
    raft->time_floor = time;
    raft->time_floor_at = raft->now;
  }
}

raft_time raft_next_entry_time (const struct raft *raft, raft_time now,
                                raft_time wall) {
  raft_time passed = now - raft->time_floor_at;
  raft_time expected = raft->time_floor + passed;
  raft_time time = wall;
  if (differ (raft, time, expected)) {
    raft_time confirmed = majority_clock (raft, now, wall);
    time = differ (raft, time, confirmed) ? confirmed : time;
  }
  if (time < expected - passed / SLEW && differ (raft, time, expected)) {
    time = expected - passed / SLEW;
  }
  return time > raft->time_floor ? time : raft->time_floor + 1;
}

raft_time raft_entry_time_jump (const struct raft *raft, raft_time now,
                                raft_time wall) {
  raft_time time = raft_next_entry_time (raft, now, wall);
  raft_time expected = raft->time_floor + (now - raft->time_floor_at);
  return time > expected ? time - expected : 0;
}

static raft_time excess (const struct raft *raft, raft_time a, raft_time b) {
  return a > b && differ (raft, a, b) ? a - b : 0;
}

void raft_get_clocks (const struct raft *raft,
                      struct raft_clock_status *status) {
  raft_time confirmed = majority_clock (raft, raft->now, raft->wall);
  status->ahead_us = excess (raft, raft->wall, confirmed);
  status->behind_us = excess (raft, confirmed, raft->wall);
  status->log_ahead_us = excess (raft, raft->time_floor, confirmed);
}
