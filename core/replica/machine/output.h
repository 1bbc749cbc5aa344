/* SPDX-License-Identifier: MIT
**
** output.h - passes what the machine prints to the member's trace. */

#ifndef RAFT_REPLICA_MACHINE_OUTPUT_H
#define RAFT_REPLICA_MACHINE_OUTPUT_H

#include "port/machine.h"

struct replica;

struct replica_output {
  /* The log's last index and the member's term when the member started. */
  raft_index opened_last;
  raft_term opened_term;
  raft_index applied;  /* the highest index that the machine was given */
  uint32_t used;       /* lines of the burst that have not come back yet */
  raft_time used_at;   /* when 'used' was last lowered */
  uint64_t dropped;    /* lines that the trace has yet to report as dropped */
  raft_time reports_at; /* the earliest time of that report */
  raft_time shown_us;  /* replica_work_us at the last report of progress */
};

/* Notes which entries the member finds in its log when it starts. */
void replica_output_start (struct replica *replica, raft_index last,
                           raft_term term);
/* Lets the machine write lines during an APPLY or QUERY request. */
void replica_output_allow (struct replica *replica,
                           struct machine_request *request);
/* Writes the lines of a finished request to the trace, and frees them. */
void replica_output_write (struct replica *replica,
                           struct machine_request *request);
/* Called after each batch. Now and then traces how far the replay has come. */
void replica_output_progress (struct replica *replica);

#endif
