/* SPDX-License-Identifier: MIT
**
** life.c - begins and ends each call from the runtime, and stops the member.
**
** One call from the runtime can lead to others, such as callbacks of the disk.
** So every entry point is enclosed in replica_enter and replica_leave, which
** count the depth. Only the outermost call reads the clock, and only its end
** runs the pending work (pending.c).
**
** Rule: a member stops once, and keeps the first reason. The runtime learns of
**       it when the outermost call ends. */

#include "replica/batch.h"
#include "replica/internal.h"

void replica_enter (struct replica *replica) {
  if (replica->depth == 0) {
    replica->now = replica->options.clock->now (replica->options.clock);
  }
  replica->depth++;
}

void replica_leave (struct replica *replica) {
  raft_assert (replica->depth > 0);
  if (replica->depth > 1) {
    replica->depth--;
  } else {
    replica->on_call_ended (replica);
  }
}

void replica_batch_begin (struct replica *replica) {
  replica_enter (replica);
}

void replica_batch_end (struct replica *replica) {
  replica_leave (replica);
}

void replica_retry (struct replica *replica) {
  if (replica->retry_at == RAFT_TIME_MAX) {
    replica->retry_at = replica->now + REPLICA_RETRY_US;
  }
}

void replica_stop (struct replica *replica, int status, const char *text) {
  raft_assert (status != RAFT_OK);
  if (replica->state == REPLICA_OPENING) {
    replica->state = REPLICA_STOPPED;
    replica->report_opened = true;
  } else if (replica->state == REPLICA_OPEN) {
    replica->state = REPLICA_STOPPED;
    replica->report_stopped = true;
    replica->on_stopped (replica);
  } else {
    return; /* closing, or stopped already */
  }
  replica->status = status;
  raft_fail (&replica->detail, status, "%s",
             text != NULL ? text : raft_error_text (status));
  replica_trace (replica, RAFT_TRACE_STOPPED, (uint64_t)(int64_t)status, 0,
                 0);
}

void replica_set_identity (struct replica *replica,
                           const struct wal_identity *identity) {
  replica->identity = *identity;
}

void replica_commit_from (struct replica *replica, raft_index index) {
  replica->commit = index;
}

const struct wire_version *replica_version (const struct replica *replica) {
  return &replica->version;
}

void replica_warn (struct replica *replica, const char *why) {
  replica_enter (replica);
  replica_trace_text (replica, RAFT_TRACE_WARNING, 0, 0, why);
  replica_leave (replica);
}
