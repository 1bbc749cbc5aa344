/* SPDX-License-Identifier: MIT
**
** schedule.c - the list of actions and decisions. */

#include "sim/schedule/schedule.h"

#include <stdlib.h>
#include <string.h>

#include "base/panic.h"

struct sim_schedule *sim_schedule_new (void) {
  return calloc (1, sizeof (struct sim_schedule));
}

void sim_schedule_free (struct sim_schedule *schedule) {
  if (schedule == NULL) {
    return;
  }
  for (size_t i = 0; i < schedule->action_count; i++) {
    free (schedule->actions[i].bytes);
    free ((void *)(uintptr_t)schedule->actions[i].sending.key.data);
    free ((void *)(uintptr_t)schedule->actions[i].sending.caller.data);
  }
  sim_map_free (&schedule->by_key);
  free (schedule->actions);
  free (schedule->decisions);
  free (schedule);
}

/* Makes space for one more item, and returns the array. */
static void *grow (void *items, size_t count, size_t *capacity,
                   size_t size) {
  if (count == *capacity) {
    *capacity = *capacity == 0 ? 64 : *capacity * 2;
    items = realloc (items, *capacity * size);
    raft_assert (items != NULL);
  }
  return items;
}

static uint8_t *copy_bytes (const uint8_t *bytes, size_t size) {
  uint8_t *copy = NULL;
  if (size > 0) {
    copy = malloc (size);
    raft_assert (copy != NULL);
    memcpy (copy, bytes, size);
  }
  return copy;
}

void sim_schedule_add_action (struct sim_schedule *schedule,
                              const struct sim_action *action) {
  struct sim_action *copy;
  schedule->actions
    = grow (schedule->actions, schedule->action_count,
            &schedule->action_capacity, sizeof *schedule->actions);
  copy = &schedule->actions[schedule->action_count];
  *copy = *action;
  copy->bytes = copy_bytes (action->bytes, action->size);
  copy->sending.key.data
    = copy_bytes (action->sending.key.data, action->sending.key.size);
  copy->sending.caller.data
    = copy_bytes (action->sending.caller.data, action->sending.caller.size);
  schedule->action_count++;
}

static uint64_t key_of (enum sim_decision_kind kind,
                        struct sim_subject subject) {
  return (uint64_t)kind << 56 | subject.code;
}

void sim_schedule_add_decision (struct sim_schedule *schedule,
                                enum sim_decision_kind kind,
                                struct sim_subject subject,
                                uint64_t value) {
  struct sim_recorded_decision decision = { key_of (kind, subject), value };
  raft_assert (kind < SIM_DECISION_RECORDED && !schedule->is_mapped);
  schedule->decisions = grow (schedule->decisions, schedule->decision_count,
                              &schedule->decision_capacity,
                              sizeof *schedule->decisions);
  schedule->decisions[schedule->decision_count] = decision;
  schedule->decision_count++;
}

uint64_t sim_schedule_find (struct sim_schedule *schedule,
                            enum sim_decision_kind kind,
                            struct sim_subject subject) {
  const uint64_t *value;
  if (!schedule->is_mapped) {
    for (size_t i = 0; i < schedule->decision_count; i++) {
      *sim_map_at (&schedule->by_key, schedule->decisions[i].key)
        = schedule->decisions[i].value;
    }
    schedule->is_mapped = true;
  }
  value = sim_map_find (&schedule->by_key, key_of (kind, subject));
  return value == NULL ? 0 : *value;
}
