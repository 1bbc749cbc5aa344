/* SPDX-License-Identifier: MIT
**
** counters.h - what a member counts for its status page only.
**
** Invariant: nothing that a member does depends on these numbers. */

#ifndef RAFT_REPLICA_COUNTERS_H
#define RAFT_REPLICA_COUNTERS_H

#include "base/error.h"
#include "base/trace.h"
#include "base/types.h"

/* The last error or warning. */
struct replica_trouble {
  enum raft_trace_kind kind; /* RAFT_TRACE_NONE: no error or warning yet */
  uint64_t fields[3];
  raft_time time;
  struct raft_detail text;   /* the trace record's text; may be empty */
};

/* Counted since the process started. */
struct replica_counts {
  uint64_t elections;      /* started by this member */
  uint64_t leaderships;    /* times that this member became leader */
  uint64_t leader_changes; /* changes to another leader, as seen here */
  raft_time leader_since;  /* time of the latest of these changes */
};

#endif
