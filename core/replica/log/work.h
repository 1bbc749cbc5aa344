/* SPDX-License-Identifier: MIT
**
** work.h - cheap tests of whether the log may have pending work.
**
** After an event, a member uses the *_may_work tests to skip modules that have
** nothing to do. replica/pending.c states the rules that the tests must
** obey. */

#ifndef RAFT_REPLICA_LOG_WORK_H
#define RAFT_REPLICA_LOG_WORK_H

#include "replica/inside.h"
#include "replica/log/inside.h"

static inline bool replica_log_may_work (const struct replica *replica) {
  const struct replica_log *log = replica->log;
  return log->stepped != log->durable || log->voted != 0
         || log->is_full != log->is_full_reported;
}

static inline bool replica_loads_may_work (const struct replica *replica) {
  return replica->log->load_count > 0;
}

/* Returns the earliest time at which the oldest pending write can count as
** stalled, or RAFT_TIME_MAX if no write is pending. */
static inline raft_time replica_log_stalls_at (const struct replica *replica) {
  const struct replica_log *log = replica->log;
  return log->ticket != log->durable
           ? log->write_since + replica->options.limits.sync_stall_us
           : RAFT_TIME_MAX;
}

static inline bool replica_log_is_cache_full (const struct replica *replica) {
  return replica->log->cache.bytes > replica->options.limits.cached_bytes
         || replica->log->cache.count > RAFT_CACHED_APPLIED_MAX;
}

#endif
