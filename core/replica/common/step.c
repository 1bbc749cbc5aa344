/* SPDX-License-Identifier: MIT
**
** step.c - lets the parts of a member pass events to the engine.
**
** The engine answers an event with effects that concern all parts, so the code
** that performs them (replica/effect.c) lies above the parts. They reach it
** through a callback, and need not include it.
**
** Rule: if memory runs out in a step, replica_step_or_retry arranges another
**       attempt, so its caller must keep the event's cause. Any other error
**       stops the member. */

#include <string.h>

#include "base/checksum.h"
#include "replica/common/activity.h"
#include "replica/internal.h"

int replica_step (struct replica *replica, struct raft_event *event) {
  return replica->on_engine_event (replica, event);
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
