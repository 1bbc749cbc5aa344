/* SPDX-License-Identifier: MIT
**
** waits.c - queries that wait: for a topic that the machine wakes
** (READ_PARKED), or, if they are stale, for their index (READ_BEHIND).
** The waits of followed queries (follow.c) end by the same rules.
**
** Rule: no wake is lost. The machine completes requests in order, so a query
**       that did not see a batch is parked before that batch's wakes arrive.
** Rule: a woken query needs no new read index, because the state only moves on.
**       But "nothing has changed" is a claim about the end of the wait, so a
**       query whose wait ends gets a new read index.
** Rule: no query waits at a member that knows no leader, since it would miss
**       what the others commit. It is refused, and its client moves on. */

#include <string.h>

#include "replica/checks.h"
#include "replica/common/activity.h"
#include "replica/inside.h"
#include "replica/machine/machine.h"
#include "replica/machine/ticks.h"
#include "replica/requests/inside.h"

/* A sweep visits all waiting reads, to find ended waits and closed connections.
** These are the bounds of the time between two sweeps. */
#define SWEEP_MIN_US (10 * RAFT_MILLISECOND)
#define SWEEP_MAX_US (100 * RAFT_MILLISECOND)
/* The first and the last pause before a follower asks what is committed. */
#define ASK_MIN_US RAFT_MILLISECOND
#define ASK_MAX_US (32 * RAFT_MILLISECOND)

static bool has_waits (const struct replica_reads *reads) {
  return (reads->lists[READ_PARKED].count | reads->lists[READ_BEHIND].count
          | reads->lists[READ_CURRENT].count | reads->lists[READ_DUE].count)
         != 0;
}

/* Schedules the sweep for a read that goes on waiting. */
static void note_wait (struct replica *replica,
                       const struct replica_read *read) {
  struct replica_waits *waits = &replica->requests->waits;
  raft_time soonest = replica->now + SWEEP_MIN_US;
  raft_time due = read->wait_until > soonest ? read->wait_until : soonest;
  waits->sweep_at = due < waits->sweep_at ? due : waits->sweep_at;
  if (read->state == READ_BEHIND && read->index < waits->lowest_index) {
    waits->lowest_index = read->index;
  }
}

static void begin_round (struct replica *replica) {
  struct replica_waits *waits = &replica->requests->waits;
  waits->sweep_at = replica->now + SWEEP_MAX_US;
  waits->lowest_index = RAFT_INDEX_MAX;
  waits->term = replica->term;
}

static void refuse (struct replica *replica, uint32_t slot, int status,
                    const char *text) {
  struct replica_reads *reads = &replica->requests->reads;
  struct replica_caller caller = replica_reads_at (reads, slot)->caller;
  replica_reads_end (reads, slot);
  replica_answer_refused (replica, &caller, status, text);
}

void replica_wait (struct replica *replica, uint32_t slot,
                   enum read_state state) {
  struct replica_reads *reads = &replica->requests->reads;
  if (!has_waits (reads)) {
    struct replica_wakes earlier; /* this query has seen their batches */
    (void)replica_take_wakes (replica, &earlier);
    replica_claim (replica, ACTIVITY_WAIT);
    begin_round (replica);
  }
  if (!replica_reads_at (reads, slot)->has_waited
      && reads->waited_count >= replica->options.limits.waits) {
    refuse (replica, slot, RAFT_EOVERLOADED,
            "too many queries wait at this member (the limit waits)");
  } else if (replica_reads_wait (reads, slot, state) != RAFT_OK) {
    refuse (replica, slot, RAFT_EOVERLOADED, NULL);
  } else {
    note_wait (replica, replica_reads_at (reads, slot));
  }
}

/* The time that a read has waited does not count as latency. */
static void resume (struct replica *replica, uint32_t slot,
                    enum read_state state) {
  struct replica_reads *reads = &replica->requests->reads;
  replica_reads_at (reads, slot)->caller.arrived = replica->now;
  replica_reads_move (reads, slot, state);
}

/* ---- wakes ------------------------------------------------------------- */

static void wake_topic (struct replica *replica, uint64_t topic) {
  struct replica_reads *reads = &replica->requests->reads;
  uint32_t slot = replica_reads_bucket (reads, topic)->first;
  while (slot != 0) {
    const struct replica_read *read = replica_reads_at (reads, slot);
    uint32_t next = read->links[READ_LINK_TOPIC].next;
    if (read->topic == topic) {
      resume (replica, slot, READ_READY);
    }
    slot = next;
  }
}

static void wake (struct replica *replica, const struct replica_wakes *wakes) {
  const struct read_list *parked = &replica->requests->reads.lists[READ_PARKED];
  while (wakes->is_all && parked->first != 0) {
    resume (replica, parked->first, READ_READY);
  }
  for (size_t i = 0; i <= wakes->count && parked->first != 0; i++) {
    uint64_t topic = MACHINE_TOPIC_ANY;
    if (i < wakes->count) {
      memcpy (&topic, wakes->topics + i * sizeof topic, sizeof topic);
    }
    wake_topic (replica, topic);
  }
}

/* The commit index reaches a follower with the next entry or heartbeat, so the
** last event before a lull would wait for a heartbeat. A follower with waiting
** queries therefore asks, after pauses that double. Returns whether it did. */
static bool maybe_ask_for_commit (struct replica *replica) {
  struct replica_waits *waits = &replica->requests->waits;
  struct raft_indexes at = raft_get_indexes (replica->raft);
  if (replica->role != RAFT_FOLLOWER || replica->commit >= at.last
      || at.stable < at.last || !has_waits (&replica->requests->reads)) {
    waits->uncommitted = 0;
    return false;
  }
  if (waits->uncommitted != at.last) {
    waits->uncommitted = at.last;
    waits->ask_pause_us = ASK_MIN_US;
    waits->ask_at = replica->now + ASK_MIN_US;
  }
  if (replica->now < waits->ask_at) {
    return false;
  }
  waits->ask_pause_us *= 2;
  waits->ask_at = waits->ask_pause_us <= ASK_MAX_US
                    ? replica->now + waits->ask_pause_us : RAFT_TIME_MAX;
  replica_ask_for_commit (replica);
  return true;
}

/* ---- sweeps ------------------------------------------------------------ */

static void sweep_behind (struct replica *replica, uint32_t slot,
                          bool has_ended) {
  struct replica_reads *reads = &replica->requests->reads;
  struct replica_read *read = replica_reads_at (reads, slot);
  struct raft_detail why;
  if (read->index <= replica_applied (replica)) {
    reads->served[RAFT_READ_STALE] += read->max_age_us == 0;
    resume (replica, slot, read->max_age_us > 0 ? READ_INTAKE : READ_READY);
  } else if (has_ended) {
    refuse (replica, slot, replica_explain_behind (replica, read->index, &why),
            why.text);
  } else {
    note_wait (replica, read);
  }
}

static void sweep (struct replica *replica, enum read_state state,
                   bool has_new_term) {
  struct replica_reads *reads = &replica->requests->reads;
  uint32_t slot = reads->lists[state].first;
  while (slot != 0) {
    const struct replica_read *read = replica_reads_at (reads, slot);
    uint32_t next = read->links[READ_LINK_STATE].next;
    bool has_ended = replica->now >= read->wait_until
                     || replica->leader == RAFT_ID_NONE;
    if (!replica_is_connected (replica, &read->caller)) {
      replica_reads_end (reads, slot);
    } else if (state == READ_BEHIND) {
      sweep_behind (replica, slot, has_ended);
    } else if (has_ended || has_new_term) {
      resume (replica, slot, READ_INTAKE);
    } else {
      note_wait (replica, read);
    }
    slot = next;
  }
}

bool replica_process_waits (struct replica *replica) {
  const struct replica_reads *reads = &replica->requests->reads;
  const struct replica_waits *waits = &replica->requests->waits;
  struct replica_wakes wakes;
  bool has_new_term = waits->term != replica->term;
  replica_claim_if (replica, ACTIVITY_WAIT, has_waits (reads));
  if (replica_take_wakes (replica, &wakes)) {
    wake (replica, &wakes);
  }
  if (maybe_ask_for_commit (replica)) {
    return true;
  }
  if (!has_waits (reads)
      || (replica->now < waits->sweep_at && !has_new_term
          && replica->leader != RAFT_ID_NONE
          && replica_applied (replica) < waits->lowest_index)) {
    return false;
  }
  begin_round (replica);
  sweep (replica, READ_PARKED, has_new_term);
  sweep (replica, READ_BEHIND, has_new_term);
  sweep (replica, READ_DUE, has_new_term);
  sweep (replica, READ_CURRENT, has_new_term);
  replica_flush_reads (replica);
  return true;
}

raft_time replica_waits_deadline (const struct replica *replica) {
  const struct replica_waits *waits = &replica->requests->waits;
  raft_time due = replica_follow_deadline (replica);
  if (!has_waits (&replica->requests->reads)) {
    return RAFT_TIME_MAX;
  }
  if (waits->uncommitted != 0 && waits->ask_at < due) {
    due = waits->ask_at;
  }
  return due < waits->sweep_at ? due : waits->sweep_at;
}

bool replica_next_parked (const struct replica *replica, uint32_t *slot,
                          struct machine_entry *query) {
  const struct replica_reads *reads = &replica->requests->reads;
  *slot = *slot == 0
            ? reads->lists[READ_PARKED].first
            : replica_reads_at (reads, *slot)->links[READ_LINK_STATE].next;
  if (*slot != 0) {
    replica_read_describe (replica_reads_at (reads, *slot), query);
  }
  return *slot != 0;
}
