/* SPDX-License-Identifier: MIT
**
** waits.c - checks the queries that are parked at a member. */

#include "replica/checks.h"
#include "sim/check/internal.h"
#include "sim/trace/value_text.h"

/* How many parked queries run again after each change of the state. */
#define ASKED_MAX 16

/* The query keeps the index and time of its last run, so only a change of the
** state can end its waiting. */
static bool still_waits (struct machine *machine,
                         const struct machine_entry *query) {
  struct machine_result result = { 0 };
  struct machine_request request = { .operation = MACHINE_QUERY,
                                     .entries = query, .entry_count = 1,
                                     .results = &result };
  raft_buffer_init (&request.bytes, &raft_memory_plain);
  machine->perform (machine, &request);
  raft_buffer_free (&request.bytes);
  return request.signals.topic != 0;
}

void sim_check_waits (struct simulation *sim, struct sim_member *member) {
  struct check_ticks *ticks = &sim->checks->ticks;
  const struct check_member *own = &sim->checks->members[member->id];
  char text[SIM_VALUE_TEXT_BYTES];
  struct machine_entry query;
  uint32_t slot = 0, count = 0;
  if (!replica_next_parked (member->replica, &slot, &query)) {
    return;
  }
  if (own->status.leader == RAFT_ID_NONE) {
    sim_violate (sim, "parked_has_leader", "the query %s waits at member %llu, "
                 "which knows no leader",
                 sim_value_text (text, query.payload, query.payload_size),
                 (unsigned long long)member->id);
  }
  if (ticks->asked_at[member->id] == own->machine_index
      || !replica_may_query (member->replica)) {
    return;
  }
  ticks->asked_at[member->id] = own->machine_index;
  do {
    if (!still_waits (member->machine.machine, &query)) {
      sim_violate (sim, "no_lost_wake", "after entry %llu the query %s need "
                   "not wait any more, but was not woken at member %llu",
                   (unsigned long long)own->machine_index,
                   sim_value_text (text, query.payload, query.payload_size),
                   (unsigned long long)member->id);
    }
  } while (++count < ASKED_MAX
           && replica_next_parked (member->replica, &slot, &query));
}
