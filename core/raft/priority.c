/* SPDX-License-Identifier: MIT
**
** priority.c - priorities of voters as leaders.
**
** A priority influences when a member starts an election and to which member a
** leader transfers leadership. A priority does not influence who may win:
** voters ignore priorities when they vote, so the election restriction (Paper
** 5.4.1) always applies.
**
** A leader hands over to a member of higher priority only after that member has
** been healthy for priority_settle_us without interruption. An unstable member
** therefore causes at most one transfer in that time.
**
** The Raft papers have no priorities; other implementations do. */

#include "raft/state.h"

static uint32_t priority_of (const struct raft *raft, raft_id id) {
  return raft_configuration_priority (&raft->membership.latest, id);
}

/* Members with a lower priority wait longer before they start an election, so
** that those with the highest priority start first. A member waits even longer
** if it has priority 0, or if it needs a snapshot from a leader before it can
** use its state machine. Such a member must still start an election eventually,
** since it may have the only copy of a committed entry. */
raft_time raft_priority_pause (const struct raft *raft) {
  const struct raft_id_set *voters = &raft->membership.latest.voters;
  uint32_t own = priority_of (raft, raft->options.id);
  if (own == 0 || raft->awaits_snapshot) {
    return 3 * (raft_election_us (raft) + raft_election_spread_us (raft));
  }
  if (raft->membership.latest.priority_count == 0) {
    return 0;
  }
  for (uint32_t i = 0; i < voters->count; i++) {
    if (priority_of (raft, voters->ids[i]) > own) {
      return raft_election_spread_us (raft);
    }
  }
  return 0;
}

/* Updates progress->healthy_since, and returns whether the follower has been
** fit to lead for at least priority_settle_us without interruption. */
static bool priority_is_settled (const struct raft *raft,
                                 struct raft_progress *progress) {
  const struct raft_limits *limits = &raft->options.limits;
  if (!raft_can_take_over (raft, progress)
      || raft_is_replaying (raft, progress->id)
      || raft->log.last - progress->match > limits->append_entries) {
    progress->healthy_since = 0;
  } else if (progress->healthy_since == 0) {
    progress->healthy_since = raft->now;
  }
  return progress->healthy_since != 0
         && raft->now - progress->healthy_since >= limits->priority_settle_us;
}

raft_id raft_preferred_successor (struct raft *raft) {
  const struct raft_progress *best = NULL;
  uint32_t own = priority_of (raft, raft->options.id);
  if (raft->membership.latest.priority_count == 0
      || raft->commit < raft->term_start || raft_is_changing (raft)) {
    return RAFT_ID_NONE;
  }
  for (uint32_t i = 0; i < raft->progress_count; i++) {
    struct raft_progress *progress = &raft->progress[i];
    if (priority_is_settled (raft, progress)
        && priority_of (raft, progress->id) > own
        && (best == NULL || raft_is_preferred (raft, progress, best))) {
      best = progress;
    }
  }
  return best == NULL ? RAFT_ID_NONE : best->id;
}
