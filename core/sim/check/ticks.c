/* SPDX-License-Identifier: MIT
**
** ticks.c - checks that ticks come neither early nor never. */

#include "sim/check/ticks.h"

#include "sim/check/internal.h"
#include "wire/rpc.h"

/* A leader ticks every second while a tick is wanted within this time. */
#define SOON_US (8 * RAFT_SECOND)
/* Ticks of one instant; only the option 'instant' leaves no gap between them. A
** service runs 1,000 timers in each. */
#define AT_ONCE_MAX 10000

typedef unsigned long long number;

void sim_check_tick_entry (struct simulation *sim,
                           const struct sim_member *member, raft_index index,
                           struct check_log_ticks *ticks) {
  struct raft_slice bytes = replica_entry (member->replica, index);
  raft_time passed = sim->now - ticks->last_at, elapsed = 0;
  uint64_t drift
    = sim->checks->ticks.has_fast_clock ? SIM_DRIFT_FASTEST : SIM_DRIFT_MAX;
  struct wire_entry entry;
  if (bytes.size == 0 || wire_entry_kind (bytes.data) != RAFT_ENTRY_TICK
      || wire_entry_decode (bytes.data, bytes.size, &entry) != RAFT_OK) {
    ticks->run = 0;
    return;
  }
  (void)wire_number_decode (
    (struct wire_view){ entry.payload, entry.payload_size }, &elapsed);
  if (elapsed > passed + passed / (SIM_DRIFT_ONE / drift) + 2) {
    sim_violate (sim, "tick_not_early", "the tick at entry %llu reports %llu "
                 "us, but %llu us have passed since the tick before",
                 (number)index, (number)elapsed, (number)passed);
  }
  sim->checks->ticks.at_once
    = passed == 0 && ticks->run > 0 ? sim->checks->ticks.at_once + 1 : 0;
  if (sim->checks->ticks.at_once > AT_ONCE_MAX) {
    sim_violate (sim, "endless_ticks", "the machine has asked for %d ticks "
                 "without a pause: does a timer always set itself to 0?",
                 AT_ONCE_MAX);
  }
  ticks->last_at = sim->now;
  ticks->run++;
  sim->checks->ticks.appended++;
}

void sim_check_tick_request (struct simulation *sim,
                             const struct sim_member *member,
                             const struct machine_request *request) {
  struct check_ticks *ticks = &sim->checks->ticks;
  if (request->operation == MACHINE_OPEN
      || request->operation == MACHINE_SWITCH) {
    ticks->has_ticks[member->id] = request->signals.has_ticks;
  } else if (request->operation == MACHINE_APPLY
             && ticks->has_ticks[member->id]
             && sim->checks->members[member->id].machine_index
                  == sim->checks->applied_index) {
    ticks->wanted_us = request->signals.next_tick_us;
    for (size_t i = 0; i < request->entry_count; i++) {
      if (request->entries[i].is_tick) {
        ticks->last_applied = request->entries[i].index;
      }
    }
  }
}

bool sim_check_has_ticked (struct simulation *sim,
                           const struct sim_member *leader) {
  struct check_ticks *ticks = &sim->checks->ticks;
  if (ticks->awaited == 0) {
    ticks->awaited = sim->checks->committed_index;
  }
  if (ticks->has_ticks[leader->id] && ticks->wanted_us <= SOON_US
      && ticks->last_applied <= ticks->awaited) {
    return false;
  }
  ticks->awaited = 0;
  return true;
}
