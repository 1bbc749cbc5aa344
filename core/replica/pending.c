/* SPDX-License-Identifier: MIT
**
** pending.c - runs the work that is pending after an event, and computes the
** member's next deadline.
**
** Each part (module) of a member has a function replica_process_PART and a
** cheap test replica_PART_may_work (in work.h of its directory). If all tests
** are false, the member is called "settled". It stays settled during routine
** events, such as heartbeats and probes. After those events the member
** therefore need not run the tests or compute each part's deadline.
**
** Rule: if replica_PART_may_work is false, replica_process_PART does nothing.
** Rule: a test must not depend on the engine's state. If a test depends on the
**       time, it must stay false until the deadline of its part.
** Rule: each call from the runtime unsettles the member, unless the call begins
**       with replica_enter_routine. Each effect of the engine, except SEND and
**       TRACE, unsettles the member too.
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

/* The modules of a member, in the order in which their work is processed. */
#define PARTS(X)                                                            \
  X (log) X (peers) X (loads) X (snapshots) X (apply) X (sessions)          \
  X (reads) X (stall) X (change) X (transfer) X (members) X (features)      \
  X (upgrade)

static raft_time earlier (raft_time a, raft_time b) { return a < b ? a : b; }

static raft_time parts_deadline (const struct replica *replica) {
  raft_time deadline = replica->retry_at;
  deadline = earlier (deadline, replica_stall_deadline (replica));
  deadline = earlier (deadline, replica_snapshots_deadline (replica));
  deadline = earlier (deadline, replica_apply_deadline (replica));
  return earlier (deadline, replica_upgrade_deadline (replica));
}

/* ---- asserting that no work was overlooked ---------------------------- */

/* Runs a module whose may_work function has returned false, and asserts that
** the module really had nothing to do. */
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
#define X(part) raft_assert (!replica_##part##_may_work (replica));
  PARTS (X)
#undef X
  raft_assert (replica->settled_until == parts_deadline (replica));
}

/* ---- processing pending work ------------------------------------------ */

/* Runs each module that may have work, and returns early if one of them stops
** the member. Returns true if another pass is needed. */
static bool process_once (struct replica *replica) {
  bool is_settled = true;
  bool moved = false;
#define X(part)                                                    \
  if (__builtin_expect (replica_##part##_may_work (replica), 0)) { \
    is_settled = false;                                            \
    moved |= replica_process_##part (replica);                     \
    if (!replica_is_running (replica)) {                           \
      return false;                                                \
    }                                                              \
  } else if (RAFT_CROSS_CHECK) {                                   \
    assert_no_work (replica, replica_process_##part);              \
  }
  PARTS (X)
#undef X
  if (is_settled) {
    replica->settled_until = parts_deadline (replica);
  }
  return moved;
}

/* Inlining would make every caller save registers, even if there is no work. */
__attribute__ ((noinline))
static void process_parts (struct replica *replica) {
  replica_unsettle (replica);
  if (replica->now >= replica->retry_at) {
    replica->retry_at = RAFT_TIME_MAX;
  }
  while (process_once (replica)) {
  }
}

void replica_process_pending (struct replica *replica) {
  if (replica->now >= replica->settled_until) {
    process_parts (replica);
  } else if (RAFT_CROSS_CHECK) {
    assert_settled (replica);
  }
  replica->stall.apply_age = replica_stall_age (&replica->stall, replica->now);
}

raft_time replica_deadline (const struct replica *replica) {
  raft_time deadline = replica_log_deadline (replica);
  raft_time engine, parts = replica->settled_until;
  if (replica->state != REPLICA_OPEN) {
    return deadline;
  }
  if (replica->now >= parts) {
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
