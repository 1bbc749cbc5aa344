/* SPDX-License-Identifier: MIT
**
** interim.c - decides when the machine's work makes a snapshot due.
**
** Regular snapshots follow the size of the log (mark.c), which says nothing
** about how long a replay takes. So a member takes interim snapshots between
** them. Each member decides alone, by the speed of its own machine. A replay
** counts as work too, so a member that restarts again and again gets ahead.
**
** Rule: an interim snapshot removes no entries, and postpones no regular
**       snapshot. The next snapshot of either kind replaces it. So operators
**       can always replay the log from the newest regular snapshot. */

#include "replica/inside.h"
#include "replica/machine/machine.h"
#include "replica/machine/versions.h"
#include "replica/snapshot/inside.h"

/* The machine works this many times as long as a snapshot takes. */
#define COST_FACTOR 4
#define DEFAULT_FROM_SEMANTICS 5
#define NEVER_US (RAFT_TIME_MAX / 4) /* may still be doubled */

static raft_time longer (raft_time a, raft_time b) { return a > b ? a : b; }

static raft_time interval_us (const struct replica *replica) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  raft_time restore_us = snapshots->bytes / REBUILT_BYTES_PER_US;
  return longer (replica->options.limits.snapshot_work_us,
                 longer (COST_FACTOR * restore_us, snapshots->take.rest_us));
}

/* A cluster with older semantics may have a faulty snapshot() that has never
** run. Installing a newer luaraft must not make it lose its state. */
static bool is_enabled (const struct replica *replica) {
  const struct raft_limits *limits = &replica->options.limits;
  uint64_t semantics = replica_versions (replica)->current.code.semantics;
  return limits->snapshot_work_us != 0
         && (limits->has_set_work || semantics >= DEFAULT_FROM_SEMANTICS);
}

bool replica_interim_is_due (const struct replica *replica) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  raft_time work_us = replica_work_us (replica) - snapshots->take.saved_work_us;
  return work_us >= interval_us (replica) && is_enabled (replica)
         && replica_applied (replica) > snapshots->index
         && replica_takes_snapshots (replica) && !replica_is_full (replica);
}

/* Commands wait for the snapshot of a mark to begin, and for an upgrade. */
bool replica_interim_gives_way (const struct replica *replica) {
  return replica->snapshots->take.is_interim
         && (replica_mark_is_due (replica)
             || replica_versions (replica)->proposed.number != 0);
}

void replica_interim_reset (struct replica *replica) {
  replica->snapshots->take.began = replica->now;
  replica->snapshots->take.saved_work_us = replica_work_us (replica);
}

void replica_interim_describe (const struct replica *replica,
                               struct wal_snapshot_writer *writer) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  if (snapshots->take.is_interim) {
    writer->head.log_bytes = snapshots->take.log_bytes;
    writer->head.regular = replica_snapshot_regular (replica);
  } else if (snapshots->is_interim) {
    writer->replaces = snapshots->index == writer->head.index;
  }
}

/* The interval at most doubles, because the process may have been paused. */
raft_time replica_interim_rest_us (const struct replica *replica) {
  const struct replica_take *take = &replica->snapshots->take;
  raft_time wanted = COST_FACTOR * (replica->now - take->began);
  raft_time most = 2 * interval_us (replica);
  if (take->failed == RAFT_OK) {
    return wanted < most ? wanted : most;
  }
  if (!take->is_interim || take->failed == RAFT_ECANCELLED) {
    return take->rest_us;
  }
  /* After a halt, each further attempt would cost a longer rebuild. */
  return take->request.state.has_halted ? NEVER_US : most;
}
