/* SPDX-License-Identifier: MIT
**
** trace.h - the record of a run: what members report, messages, faults, and
** operations of clients.
**
** The trace hash is a fingerprint of the run. It covers the trace records that
** members emit and the events that members and clients handle. If the option
** 'keep_traces' is above 0, the simulator also keeps the latest records in a
** ring buffer, and keeps the latest client operations. These operations and the
** simulator's own records (sim_trace_event, sim_trace_fields) are not hashed,
** so the option does not change the hash. */

#ifndef RAFT_SIM_TRACE_TRACE_H
#define RAFT_SIM_TRACE_TRACE_H

#include "base/checksum.h"
#include "sim/client/client.h"
#include "sim/simulation.h"

struct sim_kept_operation {
  uint32_t client;
  uint64_t number;
  enum sim_operation_kind kind;
  raft_time from;
  raft_time to;        /* 0: not completed */
  /* number of the last operation that started before this one completed */
  uint64_t youngest;
  int status;
  uint8_t *bytes;      /* the command or query, then the result */
  size_t size;
  size_t result_size;
};

/* Mixes a number into the trace hash. */
static inline void sim_hash (struct simulation *sim, uint64_t value) {
  sim->trace_hash = raft_mix (sim->trace_hash ^ value);
}

/* Adds a record that a member has emitted to the trace hash, and to the ring
** buffer if there is one. */
void sim_trace (struct simulation *sim, const struct raft_trace *trace);
/* Returns a zeroed slot in the ring buffer, overwriting the oldest record if
** the buffer is full. Returns NULL if traces are not kept. */
struct raft_trace *sim_trace_next (struct simulation *sim);
/* Returns the trace record with that number, counted from 1, or NULL if it does
** not exist yet or has been overwritten. */
const struct raft_trace *sim_trace_at (const struct simulation *sim,
                                       size_t number);

/* Adds a trace record about a member. Pass 0 for 'member' if the event concerns
** no particular member. */
void sim_trace_event (struct simulation *sim, enum raft_trace_kind kind,
                      raft_id member);
/* Stores a record in the ring buffer, which must exist. Call sim_trace_fields
** instead, which first tests whether there is a ring buffer. */
void sim_trace_keep (struct simulation *sim, enum raft_trace_kind kind,
                     raft_id member, const uint64_t fields[4]);
/* Like sim_trace_event, but the record also holds four numbers. The table in
** base/trace.h gives their meaning for each 'kind'. */
static inline void sim_trace_fields (struct simulation *sim,
                                     enum raft_trace_kind kind, raft_id member,
                                     const uint64_t fields[4]) {
  if (sim->trace_capacity > 0) {
    sim_trace_keep (sim, kind, member, fields);
  }
}

/* Adds a trace record for a message that did not arrive. */
void sim_trace_lost_message (struct simulation *sim,
                             const struct sim_event *event,
                             enum raft_reason why);

void sim_trace_invoked (struct simulation *sim,
                        const struct sim_operation *operation,
                        uint32_t client, struct wire_view bytes);
void sim_trace_done (struct simulation *sim,
                     const struct sim_operation *operation);
void sim_trace_free_operations (struct simulation *sim);

#endif
