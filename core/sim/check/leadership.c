/* SPDX-License-Identifier: MIT
**
** leadership.c - checks leader leases and leadership transfers.
**
** Lease (Diss. 6.4.1): a leader with a lease answers reads without asking the
** others. So while the lease lasts, no later term may have a leader, however
** the clocks drift, and the leader must have every committed entry.
**
** Transfer (Diss. 3.10): during a leadership transfer the leader accepts no
** proposals. It must give the transfer up once the time allowed for an election
** (raft_timing_status.vote_us) has passed on its own clock. Time in which the
** leader's process was paused does not count. */

#include "sim/check/internal.h"
#include "sim/member/clock_drift.h"

typedef unsigned long long number;

/* a leader may take this many heartbeat intervals to notice that a transfer has
** timed out */
#define HEARTBEATS 4

static void check_lease (struct simulation *sim,
                         const struct sim_member *member,
                         const struct raft_status *status) {
  const struct sim_checks *checks = sim->checks;
  if (checks->led > status->term) {
    sim_violate (sim, "lease",
                 "leader %llu of term %llu has a lease, but term %llu has "
                 "had a leader", (number)member->id, (number)status->term,
                 (number)checks->led);
  } else if (checks->committed_index > status->commit) {
    sim_violate (sim, "lease",
                 "leader %llu of term %llu has a lease and commit index "
                 "%llu, but entry %llu is committed", (number)member->id,
                 (number)status->term, (number)status->commit,
                 (number)checks->committed_index);
  }
}

static void check_transfer (struct simulation *sim,
                            const struct sim_member *member,
                            const struct raft_status *status) {
  struct check_member *own = &sim->checks->members[member->id];
  raft_time now = sim_drift_now (&member->drift, sim->now);
  raft_time passed = now - own->last_leader_event;
  raft_time heartbeat_us = sim_check_timings (sim).heartbeat_us;
  own->last_leader_event = now;
  if (status->transferee == RAFT_ID_NONE) {
    own->transferring = 0;
    return;
  }
  if (own->transferring == 0) {
    struct raft_timing_status timing;
    raft_get_timing (replica_raft (member->replica), &timing);
    own->transfer_us = timing.vote_us;
    own->transferring = 1;
  }
  own->transferring
    += passed < heartbeat_us ? passed : heartbeat_us;
  if (own->transferring
      > own->transfer_us + HEARTBEATS * heartbeat_us) {
    sim_violate (sim, "transfer_ends",
                 "leader %llu of term %llu transfers leadership to member "
                 "%llu for longer than the vote timeout",
                 (number)member->id, (number)status->term,
                 (number)status->transferee);
  }
}

/* Returns whether the status was computed at the current time. After a pause of
** the process, the status may still say 'has_lease' for an expired lease, until
** the engine handles its next event. */
static bool is_current (const struct simulation *sim,
                        const struct sim_member *member,
                        const struct raft_status *status) {
  return status->now == sim_drift_now (&member->drift, sim->now);
}

void sim_check_leadership_steps (struct simulation *sim,
                                 struct sim_member *member,
                                 const struct raft_status *status) {
  if (status->has_lease && is_current (sim, member, status)) {
    check_lease (sim, member, status);
  }
  check_transfer (sim, member, status);
}
