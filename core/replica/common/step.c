/* SPDX-License-Identifier: MIT
**
** step.c - passes events to the engine.
**
** Rule: memory that an event's effects will need is reserved before the step,
**       so that an effect never fails halfway. The member reserves memory for a
**       new leader's no-op, for slots in the entry cache, and for a batch of
**       encoded entries. If an effect still fails, for example because the log
**       has no memory for a write, the member stops. Otherwise it would
**       acknowledge data that it has not stored. */

#include <string.h>

#include "base/checksum.h"
#include "replica/common/activity.h"
#include "replica/inside.h"
#include "replica/upward.h"

int replica_step (struct replica *replica, struct raft_event *event) {
  struct port_clock *clock = replica->options.clock;
  int status = replica_log_reserve_noop (replica);
  if (status != RAFT_OK) {
    return status;
  }
  event->now = replica->now;
  event->wall = clock->wall (clock);
  event->random = clock->random (clock);
  status = raft_step (replica->raft, event);
  if (status == RAFT_OK) {
    replica_perform (replica);
  }
  return status;
}

bool replica_step_or_retry (struct replica *replica,
                            struct raft_event *event) {
  int status = replica_step (replica, event);
  if (status == RAFT_OK) {
    return true;
  }
  if (status == RAFT_ENOMEM) {
    replica_retry (replica);
  } else {
    replica_stop (replica, status, NULL);
  }
  return false;
}

void replica_wake_soon (struct replica *replica) {
  replica->probes.has_to_wake
    = replica->state == REPLICA_OPEN && raft_is_idle (replica->raft);
}

void replica_note_query (struct replica *replica, raft_time took_us) {
  if (replica_is_active (replica, ACTIVITY_APPLY)) {
    replica->probes.queries_us += took_us;
  }
}

struct raft_entry *replica_entries (struct replica *replica, size_t count) {
  void *array = replica->entries;
  int status = raft_reserve (replica->memory, &array,
                             &replica->entry_capacity, count,
                             sizeof *replica->entries);
  replica->entries = array;
  return status == RAFT_OK ? replica->entries : NULL;
}

void replica_fill_entry (const struct replica *replica,
                        const struct raft_effect *effect, uint32_t i,
                        struct wire_entry *entry) {
  memset (entry, 0, sizeof *entry);
  entry->group = replica->options.group;
  entry->term = effect->as.append.term;
  entry->index = effect->as.append.first + i;
  entry->time = effect->as.append.time + i;
  entry->random = raft_mix (effect->as.append.random + i);
  if (replica->entry_seed != 0) {
    entry->random = replica->entry_seed + entry->index;
  }
}
