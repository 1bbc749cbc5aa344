/* SPDX-License-Identifier: MIT
**
** applied.h - proves that a log has lost entries at its end.
**
** Damage to the last batches looks like an interrupted write, and the newest
** segments can vanish without a trace. Only a record outside the log can tell.
**
** Rule: an applied entry is durable and committed (raft/commit.c). So after
**       any crash the log reaches that index, and its last term is no lower. */

#ifndef RAFT_WAL_APPLIED_H
#define RAFT_WAL_APPLIED_H

#include "base/error.h"
#include "base/types.h"

struct wal_identity;
struct wal_replay;

/* An entry that the member of a certain directory has applied. */
struct wal_applied {
  uint64_t cluster;
  uint64_t incarnation;
  raft_index index; /* 0: none */
  raft_term term;
};

/* Checks the log 'identity', which ends with entry 'last' of 'last_term' (0:
** unknown). An entry of another directory proves nothing. 'detail' may be NULL.
** Errors: RAFT_EROLLED_BACK. */
int wal_applied_check (const struct wal_applied *applied,
                       const struct wal_identity *identity, raft_index last,
                       raft_term last_term, struct raft_detail *detail);
/* Does the same after the last segment, but accepts a log that lacks only what
** a snapshot covers. The contents must keep their runs. */
int wal_applied_check_replay (const struct wal_applied *applied,
                              const struct wal_replay *replay);

#endif
