/* SPDX-License-Identifier: MIT
**
** lease.c - leader leases, for reads without a majority (Diss. 6.4.1).
**
** An AppendEntries can carry a lease. A voter that acknowledges such a message
** grants no vote until the lease has ended, as measured by the voter's clock.
** While a majority is bound in this way, no other member can become leader, and
** the leader can serve reads without contacting any member.
**
** The leader counts its lease from the time at which it sent the heartbeat that
** a majority has acknowledged, because no voter can have received that
** heartbeat earlier. Clocks need not show the correct time, but their speed may
** be wrong by at most the configured drift. To allow for that drift, the
** leader's lease is shorter than the time for which the voters refuse to vote:
**
**   leader    │◄── lease * (1 - drift) / (1 + drift) ──►│ serves reads
**     round ──┴──────┐                            then needs a majority
**   voter            └──│◄──────── lease, by its own clock ────────►│ votes
**
** A voter that restarts no longer knows which leases it has acknowledged. So it
** acts as if it had just acknowledged one. As the duration it takes the longer
** of those in its last two configurations. For this to work, a leader sends a
** lease only to followers that have durably stored the configuration that sets
** the lease's duration.
**
** Once a leader has told another member to start an election, the leader has no
** lease for the rest of its term. That election may start at any later time,
** and members vote in that election even during a lease.
**
** Difference from Diss. 6.4.1: the duration of a lease is not the election
** timeout but part of the configuration, so that all members use the same
** value. */

#include "raft/state.h"

/* ---- on a voter --------------------------------------------------------- */

static void lease_bind (struct raft *raft, raft_time length) {
  raft_time until = raft_time_after (raft, length);
  if (length > 0 && until > raft->no_vote_until) {
    raft->no_vote_until = until;
  }
}

void raft_lease_acknowledge (struct raft *raft, raft_time lease_us) {
  lease_bind (raft, lease_us);
}

void raft_lease_assume (struct raft *raft) {
  const struct raft_membership *membership = &raft->membership;
  lease_bind (raft, membership->latest.lease_us);
  lease_bind (raft, membership->previous.lease_us);
}

bool raft_lease_blocks_vote (const struct raft *raft) {
  return raft->now < raft->no_vote_until;
}

/* ---- on a leader -------------------------------------------------------- */

static bool lease_is_offered (const struct raft *raft) {
  return raft->membership.latest.lease_us > 0 && !raft->lease_is_over
         && raft->transferee == RAFT_ID_NONE;
}

/* Decides which lease the leader's messages to this follower carry. Called at
** the start of a heartbeat round, so that the lease is the same throughout the
** round. */
void raft_lease_grant (struct raft *raft, struct raft_progress *progress) {
  raft_time lease_us = 0;
  if (lease_is_offered (raft)
      && progress->match >= raft->membership.latest_index) {
    lease_us = raft->membership.latest.lease_us;
  }
  if (lease_us != progress->lease_us) {
    progress->lease_us = lease_us;
    progress->lease_round = raft->round;
    progress->leased = 0;
  }
}

void raft_lease_on_result (struct raft *raft, struct raft_progress *progress,
                           uint64_t round) {
  raft_time began = raft->round_began[round % RAFT_ROUNDS];
  if (progress->lease_us != 0 && round >= progress->lease_round
      && round <= raft->round && round + RAFT_ROUNDS > raft->round
      && began > progress->leased) {
    progress->leased = began;
  }
}

static uint64_t progress_leased (const struct raft_progress *progress) {
  return progress->leased;
}

/* Returns the shortest lease duration that the leader currently sends to any
** follower, at most the configured one. After a new configuration lengthens the
** lease, followers are bound only by the old duration until the next heartbeat
** round. */
static raft_time lease_promised (const struct raft *raft) {
  raft_time shortest = raft->membership.latest.lease_us;
  for (uint32_t i = 0; i < raft->progress_count; i++) {
    raft_time promised = raft->progress[i].lease_us;
    if (promised != 0 && promised < shortest) {
      shortest = promised;
    }
  }
  return shortest;
}

/* Returns how long the leader may use the lease. Even with the maximum drift,
** this time ends before the lease ends on any voter's clock. */
static raft_time lease_length (const struct raft *raft) {
  const struct raft_configuration *value = &raft->membership.latest;
  uint64_t drift = value->drift_ppm != 0 ? value->drift_ppm
                                         : RAFT_DRIFT_PPM;
  raft_time lease_us = lease_promised (raft);
  return lease_us / (RAFT_PPM + drift) * (RAFT_PPM - drift)
         + lease_us % (RAFT_PPM + drift) * (RAFT_PPM - drift)
             / (RAFT_PPM + drift);
}

bool raft_lease_is_valid (const struct raft *raft) {
  raft_time since;
  if (raft->role != RAFT_LEADER || !lease_is_offered (raft)
      || raft->commit < raft->term_start) {
    return false;
  }
  since = raft_majority_value (raft, progress_leased, raft->now);
  return since > 0 && raft->now - since < lease_length (raft);
}
