/* SPDX-License-Identifier: MIT
**
** pause.c - avoids snapshots that would pause the leader's machine.
**
** A machine that cannot fork applies nothing while it copies its state. Clients
** notice this pause only if it happens on the leader. So a leader with such a
** machine skips the snapshot at one SNAPSHOT entry (a mark, see mark.c), and
** transfers leadership just before the next one.
**
**              mark 1                  mark 2                  mark 3
**   member 1   leads, skips ──┐        takes           ┌─────► leads, skips
**   member 2   takes          └──────► leads, skips ───┘       takes
**   member 3   takes                   takes                   takes
**
** Rule: a member never skips two marks in a row to avoid a pause. So its log
**       stays bounded, and its state is compared regularly.
** Rule: a member begins at most one transfer per skipped mark. If it still
**       leads at the next mark, commands wait for its snapshot.
** Rule: if the members' state hashes (compare.c) differ, or too few members
**       have sent one, the leader takes the next snapshot too, because its hash
**       may be needed to form a majority. */

#include "replica/inside.h"
#include "replica/members/work.h"
#include "replica/snapshot/inside.h"

/* The leader postpones a SNAPSHOT entry for at most this long while it looks
** for a successor. */
#define SEARCH_US (10 * RAFT_SECOND)
/* The leader skips a snapshot only in a cluster of at least this many voters.
** With fewer, the followers' state hashes alone cannot form a majority. */
#define VOTERS_MIN 3

/* Returns whether the cluster can do without the leader's next snapshot. */
static bool is_dispensable (const struct replica *replica) {
  return replica_voters (replica)->count >= VOTERS_MIN
         && !replica_is_full (replica)
         && !replica_compare_has_difference (replica);
}

static void hold_requests (struct replica *replica) {
  struct raft_timing_status timing;
  raft_get_timing (replica->raft, &timing);
  /* The transfer and the election may each take one vote timeout. */
  replica->snapshots->pause.hold_until = replica->now + 2 * timing.vote_us;
}

/* ---- skipping the leader's snapshot ------------------------------------ */

raft_time replica_pause_limit (const struct replica *replica) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  bool may_skip = replica->role == RAFT_LEADER && snapshots->pause.skipped == 0
                  && replica_mark_is_due (replica)
                  && snapshots->marks.is_routine && !snapshots->take.is_asked
                  && is_dispensable (replica);
  return may_skip ? replica->options.limits.snapshot_pause_us : 0;
}

void replica_pause_on_declined (struct replica *replica, raft_index index,
                                const struct machine_state_request *state) {
  struct replica_pause *pause = &replica->snapshots->pause;
  pause->skipped = index;
  pause->expected_us = state->pause_us;
  pause->expects_hashes = state->evidence != MACHINE_EVIDENCE_NONE;
  pause->has_tried = false;
  pause->search_until = 0;
  replica_trace (replica, RAFT_TRACE_SNAPSHOT_SKIPPED, index, state->pause_us,
                 0);
}

void replica_pause_on_frozen (struct replica *replica,
                              const struct machine_state_request *state) {
  replica->snapshots->pause.expected_us = state->pause_us;
  replica->snapshots->pause.skipped = 0;
}

bool replica_expects_pause (const struct replica *replica) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  return snapshots->pause.skipped != 0 && replica->role != RAFT_LEADER
         && (replica->now < snapshots->pause.expected_until
             || replica_is_taking (replica));
}

/* ---- transferring leadership ------------------------------------------- */

/* Returns a follower that can take over leadership now, or RAFT_ID_NONE. If the
** machine has state hashes, the follower must have sent its hash for the
** skipped mark. A follower sends the hash at the end of its snapshot, so the
** follower's pause is then over. */
static raft_id find_successor (const struct replica *replica) {
  const struct replica_pause *pause = &replica->snapshots->pause;
  struct raft_id_set finished = *replica_voters (replica);
  if (replica_is_changing (replica) || replica_is_upgrading (replica)
      || raft_transfer_is_too_soon (replica->raft)
      || (pause->expects_hashes
          && !replica_compare_others (replica, pause->skipped, &finished))) {
    return RAFT_ID_NONE;
  }
  return raft_ready_successor (replica->raft, &finished, pause->expected_us);
}

static void transfer (struct replica *replica, raft_id successor) {
  struct replica_pause *pause = &replica->snapshots->pause;
  struct raft_event event = { .kind = RAFT_EVENT_TRANSFER,
                              .as.transfer.member = successor };
  if (replica_step (replica, &event) != RAFT_OK) {
    return;
  }
  pause->has_tried = true;
  hold_requests (replica);
  pause->expected_until = replica->now + SEARCH_US;
  replica_trace (replica, RAFT_TRACE_SNAPSHOT_TRANSFER, successor,
                 pause->expected_us, 0);
}

/* Returns whether the leader must stop looking for a successor and propose the
** SNAPSHOT entry. The search ends after SEARCH_US, or once the log has grown by
** 1.5 intervals (mark.c). This leaves a margin: at 1.75, followers take
** snapshots without such an entry, and those snapshots are not compared. */
static bool is_overdue (const struct replica *replica) {
  uint64_t interval = replica_marks_interval (replica);
  return replica->now >= replica->snapshots->pause.search_until
         || replica->snapshots->marks.bytes >= interval + interval / 2;
}

bool replica_pause_avoid (struct replica *replica) {
  struct replica_pause *pause = &replica->snapshots->pause;
  raft_id successor;
  if (pause->skipped == 0 || pause->has_tried
      || replica->snapshots->marks.is_wanted || !is_dispensable (replica)) {
    return replica_pause_holds (replica);
  }
  if (pause->search_until == 0) {
    pause->search_until = replica->now + SEARCH_US;
  }
  successor = find_successor (replica);
  if (successor != RAFT_ID_NONE) {
    transfer (replica, successor);
  }
  return pause->has_tried || !is_overdue (replica);
}

/* ---- requests during the transfer -------------------------------------- */

/* Returns whether the leader probably transfers leadership to avoid snapshot
** pauses. A leader does so if it expects a pause longer than snapshot_pause_us.
** Messages do not give the reason for a transfer, so this member judges by its
** own expected pause. Half of the limit is enough, because the leader may
** expect a longer pause than this member does. */
static bool expects_transfers (const struct replica *replica) {
  return replica->snapshots->pause.expected_us
         > replica->options.limits.snapshot_pause_us / 2;
}

bool replica_pause_on_message (struct replica *replica,
                               const struct raft_message *message) {
  bool is_transfer
    = message->kind == RAFT_MESSAGE_TIMEOUT_NOW
      || (message->kind == RAFT_MESSAGE_VOTE && message->as.vote.transfer);
  if (!is_transfer || message->term < replica->term
      || replica_pause_holds (replica) || !expects_transfers (replica)) {
    return false;
  }
  hold_requests (replica);
  return true;
}

bool replica_pause_holds (const struct replica *replica) {
  return replica->snapshots->pause.hold_until != 0;
}

void replica_pause_release (struct replica *replica) {
  replica->snapshots->pause.hold_until = 0;
}
