/* SPDX-License-Identifier: MIT
**
** stall.c - detects that the disk or the machine is too slow for a leader.
**
** This file watches two ages: the time since the oldest unapplied entry was
** committed, and the time since the pending sync began. If either age exceeds
** its limit, the stall is traced, shown in the status page and reported to the
** engine, which then transfers leadership. A machine that hangs in a query is
** reported too, since it may get no entry that would reveal it. */

#include <string.h>

#include "replica/log/log.h"
#include "replica/requests/lag.h"
#include "replica/top.h"

static bool look_at_apply (struct replica *replica) {
  struct replica_stall *stall = &replica->stall;
  bool before = stall->is_apply;
  stall->apply_age = replica_stall_age (stall, replica->now);
  stall->is_apply
    = stall->apply_age >= replica->options.limits.apply_stall_us;
  if (stall->is_apply && !before) {
    replica_trace (replica, RAFT_TRACE_STALL, RAFT_REASON_APPLY,
                   stall->apply_age, 0);
  }
  return stall->is_apply != before;
}

static bool look_at_sync (struct replica *replica) {
  struct replica_stall *stall = &replica->stall;
  raft_time limit = replica->options.limits.sync_stall_us;
  bool before = stall->is_sync;
  struct wal_status status;
  raft_time age = 0;
  stall->sync_check = RAFT_TIME_MAX;
  stall->is_sync = false;
  if (replica->now >= replica_log_stalls_at (replica)) {
    replica_log_get_status (replica, &status);
    age = status.sync_started != 0 ? replica->now - status.sync_started : 0;
    stall->is_sync = age >= limit;
    stall->sync_check = stall->is_sync ? RAFT_TIME_MAX
                                       : replica->now + limit - age;
  }
  if (stall->is_sync && !before) {
    replica_trace (replica, RAFT_TRACE_STALL, RAFT_REASON_SYNC, age, 0);
  }
  return stall->is_sync != before;
}

bool replica_process_stall (struct replica *replica) {
  struct replica_stall *stall = &replica->stall;
  struct raft_event event;
  bool is_stalled;
  (void)look_at_apply (replica);
  (void)look_at_sync (replica);
  is_stalled = stall->is_apply || stall->is_sync
               || replica_is_query_stalled (replica);
  if (is_stalled == stall->is_reported) {
    return false;
  }
  memset (&event, 0, sizeof event);
  event.kind = RAFT_EVENT_STALLED;
  event.as.flag.yes = is_stalled;
  if (replica_step (replica, &event) != RAFT_OK) {
    replica_retry (replica);
    return false;
  }
  stall->is_reported = is_stalled;
  return true;
}

raft_time replica_stall_deadline (const struct replica *replica) {
  const struct replica_stall *stall = &replica->stall;
  raft_time deadline = replica_log_stalls_at (replica);
  if (replica->now >= deadline) {
    deadline = stall->sync_check;
  }
  if (stall->mark_count > 0 && !stall->is_apply) {
    raft_time age = stall->marks[stall->mark_first].time
                    + replica->options.limits.apply_stall_us;
    deadline = age < deadline ? age : deadline;
  }
  return deadline;
}
