/* SPDX-License-Identifier: MIT
**
** idle.c - one heartbeat per second while a cluster has no work.
**
** After idle_after_us without work, a leader's heartbeats announce a pause. A
** follower confirms the pause by setting the 'idle' flag in its AppendEntries
** result, and extends its election timeout. The leader pauses only when all
** followers that respond have confirmed:
**
**   leader     ─┬─────── 1 s ───────┬───────────┬─────── 1 s ───────┬─
**   heartbeat   │ ▲                 ✗ lost      │ ▲ repeated        │
**   follower    ▼─┘ confirmed                   ▼─┘                 ▼
**
** The leader repeats an unanswered heartbeat before the extended timeout ends,
** so a lost heartbeat starts no election. If any follower does not support
** pauses, the leader keeps the usual heartbeat rate.
**
** A follower that suspects that the leader is down, for example because a
** client is waiting, returns to the usual timeout. That follower also wakes all
** voters, by sending them an AppendEntries result without the 'idle' flag. A
** live leader then resumes its heartbeats. If the leader is dead, the woken
** voters are back at the usual timeout too, and so grant their votes sooner. */

#include "raft/idle.h"

#include "raft/state.h"

#define PAUSE_US RAFT_SECOND

static void limit_to (raft_time *time, raft_time latest) {
  if (*time > latest) {
    *time = latest;
  }
}

bool raft_is_idle (const struct raft *raft) {
  return raft->idle.is_idle;
}

void raft_idle_reset (struct raft *raft) {
  raft_time ended = raft->idle.is_idle ? raft->now : raft->idle.ended;
  raft->idle = (struct raft_idle){ .ended = ended };
}

/* Returns how long a leader waits for answers to the first heartbeat after a
** pause, before it sends another heartbeat. The delay is longer than a round
** trip, but allows several attempts before the leader would have to step down
** because no majority responds. */
static raft_time repeat_us (const struct raft *raft) {
  raft_time repeat = raft_election_us (raft);
  limit_to (&repeat, raft_check_quorum_us (raft) / 2);
  return repeat;
}

/* ---- on a leader -------------------------------------------------------- */

raft_time raft_silence_us (const struct raft *raft,
                           const struct raft_progress *progress) {
  raft_time since = raft_silent_since (progress);
  return raft->now > since ? raft->now - since : 0;
}

bool raft_responds (const struct raft *raft,
                    const struct raft_progress *progress) {
  return raft_silence_us (raft, progress) < raft_check_quorum_us (raft);
}

static void wake_leader (struct raft *raft) {
  if (raft->idle.is_idle) {
    limit_to (&raft->heartbeat_deadline, raft->now);
    limit_to (&raft->quorum_deadline, raft->now);
    for (uint32_t i = 0; i < raft->progress_count; i++) {
      limit_to (&raft->progress[i].paused_until, raft->now);
    }
  }
  raft_idle_reset (raft);
  raft->idle.worked = raft->now;
}

static void maybe_pause (struct raft *raft) {
  raft_time until = raft->round_began[raft->round % RAFT_ROUNDS] + PAUSE_US;
  for (uint32_t i = 0; i < raft->progress_count; i++) {
    const struct raft_progress *progress = &raft->progress[i];
    if (raft_responds (raft, progress)
        && (progress->round < raft->idle.first_round
            || raft->now - progress->heard >= repeat_us (raft))) {
      return;
    }
  }
  for (uint32_t i = 0; i < raft->progress_count; i++) {
    if (raft_responds (raft, &raft->progress[i])) {
      raft->progress[i].paused_until = until;
    }
  }
  raft->heartbeat_deadline = until;
  raft->idle.is_pausing = true;
  raft->idle.is_idle = true;
}

void raft_idle_send_heartbeat (struct raft *raft) {
  struct raft_idle *idle = &raft->idle;
  bool ends_pause = idle->is_pausing;
  if (raft->options.timings.idle_after_us == 0
      || raft->options.timings.heartbeat_us >= PAUSE_US
      || raft->now - idle->worked < raft->options.timings.idle_after_us) {
    raft_broadcast_heartbeat (raft);
    return;
  }
  idle->is_pausing = false;
  idle->last_round = raft->round + 1;
  if (ends_pause || idle->first_round == 0) {
    idle->first_round = idle->last_round;
  }
  raft_broadcast_heartbeat (raft);
  if (ends_pause) {
    raft->heartbeat_deadline = raft_time_after (raft, repeat_us (raft));
  }
  /* A leader with no follower to wait for can pause at once. */
  maybe_pause (raft);
}

/* Handles a follower's AppendEntries result after the leader has announced a
** pause. A result that does not confirm the pause wakes the leader. While the
** leader still waits for confirmations, this does not apply to answers to
** heartbeats from before the announcement. Once the pause has begun, even such
** an old answer wakes the leader, because its sender has just become reachable
** again. */
static void on_result (struct raft *raft,
                       const struct raft_message_append_result *result) {
  if (result->idle && result->match_index == raft->log.last) {
    maybe_pause (raft);
  } else if (raft->idle.is_pausing || result->round >= raft->idle.first_round) {
    wake_leader (raft);
  }
}

static bool has_work (const struct raft *raft) {
  return raft->applied < raft->log.last || raft->read_count > 0
         || raft->transferee != RAFT_ID_NONE || raft->stalled
         || raft->disk_full || raft->aside_at != 0;
}

static bool is_message (const struct raft_event *event,
                        enum raft_message_kind kind) {
  return event->kind == RAFT_EVENT_MESSAGE && event->as.message.kind == kind;
}

/* Returns whether the event reports a lost link to a follower that has
** confirmed the current pause. Failed attempts to reconnect to a follower that
** was already down must not wake the leader. */
static bool loses_follower (struct raft *raft, const struct raft_event *event) {
  const struct raft_progress *progress
    = event->kind == RAFT_EVENT_LINK_DOWN
        ? raft_find_progress (raft, event->as.link.member) : NULL;
  return progress != NULL && progress->paused_until > raft->now;
}

/* Ends idleness if the event gives the leader work. Even a read that the leader
** serves under its lease, without any message, counts as work: only heartbeats
** keep the lease valid for further reads. */
static void after_leader_event (struct raft *raft,
                                const struct raft_event *event) {
  if (has_work (raft) || event->kind == RAFT_EVENT_READ
      || event->kind == RAFT_EVENT_LINK_UP
      || is_message (event, RAFT_MESSAGE_PRE_VOTE)
      || loses_follower (raft, event)) {
    wake_leader (raft);
  } else if (raft->idle.first_round != 0
             && is_message (event, RAFT_MESSAGE_APPEND_RESULT)) {
    on_result (raft, &event->as.message.as.append_result);
  }
}

/* ---- on a follower ------------------------------------------------------ */

raft_time raft_idle_grace_us (const struct raft *raft) {
  return raft->idle.is_idle ? PAUSE_US + repeat_us (raft) : 0;
}

void raft_idle_on_announcement (struct raft *raft) {
  if (raft->options.timings.idle_after_us != 0 && raft->read_count == 0) {
    raft->idle.is_idle = true;
    raft->election_deadline = raft_time_after (
      raft, raft->election_deadline - raft->now + raft_idle_grace_us (raft));
  }
}

/* Makes the other voters leave the idle state, by sending each an AppendEntries
** result that lacks the 'idle' flag and acknowledges no entries. */
static void wake_voters (struct raft *raft) {
  const struct raft_id_set *voters = &raft->membership.latest.voters;
  for (uint32_t i = 0; i < voters->count; i++) {
    struct raft_message m
      = { .kind = RAFT_MESSAGE_APPEND_RESULT, .to = voters->ids[i] };
    m.as.append_result.round = raft->round_seen;
    m.as.append_result.stalled = raft_is_unfit (raft);
    m.as.append_result.disk_full = raft->disk_full;
    if (m.to != raft->options.id) {
      raft_outbox_send (raft, &m, RAFT_NEED_TERM);
    }
  }
}

/* Ends a follower's idleness. The leader was allowed to be silent until now, so
** the normal election timeout is counted from now. If the election deadline was
** already earlier than that, it is kept. */
static void wake_follower (struct raft *raft) {
  raft_time deadline = raft->election_deadline;
  raft->last_leader_contact += raft_idle_grace_us (raft);
  limit_to (&raft->last_leader_contact, raft->now);
  raft_idle_reset (raft);
  raft_reset_election (raft);
  limit_to (&raft->election_deadline, deadline);
  wake_voters (raft);
}

static bool doubts_leader (const struct raft *raft,
                           const struct raft_event *event) {
  return event->kind == RAFT_EVENT_WAKE || raft->read_count > 0
         || is_message (event, RAFT_MESSAGE_PRE_VOTE)
         || is_message (event, RAFT_MESSAGE_APPEND_RESULT)
         || (event->kind == RAFT_EVENT_LINK_DOWN
             && event->as.link.member == raft->leader);
}

void raft_idle_after_event (struct raft *raft, const struct raft_event *event) {
  if (raft->role == RAFT_LEADER) {
    after_leader_event (raft, event);
  } else if (raft->idle.is_idle && doubts_leader (raft, event)) {
    wake_follower (raft);
  }
}
