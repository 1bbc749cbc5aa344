/* SPDX-License-Identifier: MIT
**
** pending.c - finds the work that an event has left, and the next deadline.
**
** Each part of a member has a function replica_process_PART and a cheap test
** replica_PART_may_work (in work.h of its directory). A part whose test is
** false is settled: it is not looked at again until replica_unsettle names it,
** or a deadline passes. So a heartbeat touches none of the parts.
**
** Rule: if the test of a part is false, its function would do nothing.
** Rule: a test does not read the engine. A test that reads the time stays
**       false until the deadline of its part.
** Rule: code that can change the test or the deadline of a part unsettles it.
**       Calls from the runtime, effects and working parts unsettle all parts,
**       except for the most frequent ones, which name the parts they affect.
**
** A build with RAFT_CROSS_CHECK asserts these rules at every event. */

#include "replica/inside.h"
#include "replica/log/work.h"
#include "replica/machine/work.h"
#include "replica/members/work.h"
#include "replica/requests/work.h"
#include "replica/snapshot/work.h"
#include "replica/upgrade/work.h"

#ifndef RAFT_CROSS_CHECK
#define RAFT_CROSS_CHECK 0
#endif

/* The parts in the order in which they are processed, each with the other
** parts that its work affects. Effects and log writes unsettle more. */
#define PARTS(X)                                                      \
  X (log, PART_LOG, 0)                                                \
  X (peers, PART_PEERS, 0)                                            \
  X (loads, PART_LOADS, PART_ALL)                                     \
  X (snapshots, PART_SNAPSHOTS, PART_ALL)                             \
  X (apply, PART_APPLY, PART_SNAPSHOTS | PART_SESSIONS | PART_STALL)  \
  X (sessions, PART_SESSIONS, PART_ALL)                               \
  X (reads, PART_READS, PART_ALL)                                     \
  X (stall, PART_STALL, PART_ALL)                                     \
  X (change, PART_CHANGE, PART_ALL)                                   \
  X (transfer, PART_TRANSFER, PART_ALL)                               \
  X (members, PART_MEMBERS, PART_ALL)                                 \
  X (features, PART_FEATURES, PART_ALL)                               \
  X (upgrade, PART_UPGRADE, PART_ALL)

static raft_time earlier (raft_time a, raft_time b) { return a < b ? a : b; }

static raft_time parts_deadline (const struct replica *replica) {
  raft_time deadline = replica->retry_at;
  deadline = earlier (deadline, replica_stall_deadline (replica));
  deadline = earlier (deadline, replica_snapshots_deadline (replica));
  deadline = earlier (deadline, replica_apply_deadline (replica));
  return earlier (deadline, replica_upgrade_deadline (replica));
}

/* ---- cross-checks ----------------------------------------------------- */

/* Processes a part whose test is false, and asserts that nothing happens. */
static void assert_no_work (struct replica *replica,
                            bool (*process) (struct replica *replica)) {
  uint64_t steps = raft_step_count (replica->raft);
  bool moved;
  replica->scratch.size = 0;
  moved = process (replica);
  raft_assert (!moved && replica_is_running (replica));
  raft_assert (raft_step_count (replica->raft) == steps);
  raft_assert (replica->scratch.size == 0); /* no message was encoded */
}

static void assert_settled (const struct replica *replica) {
  const struct replica_pending *pending = &replica->pending;
#define X(name, part, affected)                 \
  raft_assert ((pending->unsettled & part) != 0 \
               || !replica_##name##_may_work (replica));
  PARTS (X)
#undef X
  raft_assert (pending->unsettled != 0
               || pending->until == parts_deadline (replica));
}

/* ---- processing ------------------------------------------------------- */

static inline void settle (struct replica *replica, enum replica_part part) {
  struct replica_pending *pending = &replica->pending;
  pending->unsettled &= ~(unsigned)part;
  if (part == PART_SNAPSHOTS) {
    pending->snapshots_at = replica_snapshots_deadline (replica);
  } else if (part == PART_STALL) {
    pending->stall_at = replica_stall_deadline (replica);
  } else if (part == PART_UPGRADE) {
    pending->upgrade_at = replica_upgrade_deadline (replica);
  }
}

/* Makes one pass over the parts, each of which may stop the member. Returns
** true if another pass is needed. */
static bool process_once (struct replica *replica) {
  bool moved = false;
#define X(name, part, affected)                                       \
  if ((replica->pending.unsettled & part) != 0                        \
      && !replica_##name##_may_work (replica)) {                      \
    settle (replica, part);                                           \
  }                                                                   \
  if (__builtin_expect (replica->pending.unsettled & part, 0)) {      \
    replica_unsettle (replica, affected);                             \
    moved |= replica_process_##name (replica);                        \
    if (!replica_is_running (replica)) {                              \
      return false;                                                   \
    }                                                                 \
  } else if (RAFT_CROSS_CHECK) {                                      \
    assert_no_work (replica, replica_process_##name);                 \
  }
  PARTS (X)
#undef X
  return moved;
}

/* Inlining would make every caller save registers, even if there is no work. */
__attribute__ ((noinline))
static void process_parts (struct replica *replica) {
  struct replica_pending *pending = &replica->pending;
  if (replica->now >= replica->retry_at) {
    replica->retry_at = RAFT_TIME_MAX;
  }
  while (process_once (replica)) {
  }
  pending->until = earlier (earlier (pending->snapshots_at, pending->stall_at),
                            earlier (pending->upgrade_at, replica->retry_at));
}

void replica_process_pending (struct replica *replica) {
  if (replica->now >= replica->pending.until) {
    replica_unsettle (replica, PART_ALL);
  }
  if (replica->pending.unsettled != 0) {
    process_parts (replica);
  }
  if (RAFT_CROSS_CHECK && replica_is_running (replica)) {
    assert_settled (replica);
  }
  replica->stall.apply_age = replica_stall_age (&replica->stall, replica->now);
}

/* A configuration change counts because the engine may have refused its next
** step as busy, so it is retried in each loop iteration. */
static bool has_to_flush (const struct replica *replica) {
  return replica_has_requests (replica) || replica_log_is_cache_full (replica)
         || replica_is_changing (replica);
}

bool replica_is_flushed (struct replica *replica) {
  if (!replica->pending.is_flushed) {
    replica->pending.is_flushed = !has_to_flush (replica);
  } else if (RAFT_CROSS_CHECK) {
    raft_assert (!has_to_flush (replica));
  }
  return replica->pending.is_flushed;
}

raft_time replica_deadline (const struct replica *replica) {
  raft_time deadline = replica_log_deadline (replica);
  raft_time engine, parts = replica->pending.until;
  if (replica->state != REPLICA_OPEN) {
    return deadline;
  }
  if (replica->pending.unsettled != 0 || replica->now >= parts) {
    parts = parts_deadline (replica);
  } else if (RAFT_CROSS_CHECK) {
    assert_settled (replica);
  }
  engine = raft_deadline (replica->raft);
  if (replica->retry_at != RAFT_TIME_MAX && engine < replica->retry_at) {
    engine = replica->retry_at; /* out of memory: avoid a busy loop */
  }
  deadline = earlier (deadline, earlier (engine, parts));
  deadline = earlier (deadline, replica_probes_deadline (replica));
  return earlier (deadline, replica_keep_alive_deadline (replica));
}
