/* SPDX-License-Identifier: MIT
**
** trace.c - keeping the trace records of a run. */

#include "sim/trace/trace.h"

#include <stdlib.h>
#include <string.h>

#include "base/checksum.h"
#include "sim/check/check.h"
#include "sim/trace/steps.h"

/* ---- records ----------------------------------------------------------- */

static bool is_progress (enum raft_trace_kind kind) {
  return kind == RAFT_TRACE_REPLAYING || kind == RAFT_TRACE_CHANGED
         || kind == RAFT_TRACE_HALFWAY || kind == RAFT_TRACE_RESTORED;
}

void sim_trace (struct simulation *sim, const struct raft_trace *trace) {
  struct raft_trace *kept;
  /* Prints and progress change nothing in the run, nor in its hash. */
  if (!raft_trace_is_output (trace->kind) && !is_progress (trace->kind)) {
    sim->trace_hash = raft_trace_hash (sim->trace_hash, trace);
  }
  /* A unit test reads only the output, which other records would push out. */
  if (sim->options.instant != 0 && !raft_trace_is_output (trace->kind)) {
    return;
  }
  kept = sim_trace_next (sim);
  if (kept != NULL) {
    *kept = *trace;
    kept->time = sim->now;   /* simulated time, not the member's clock */
    kept->text = trace->text != NULL ? strdup (trace->text) : NULL;
  }
}

struct raft_trace *sim_trace_next (struct simulation *sim) {
  struct raft_trace *next;
  if (sim->trace_capacity == 0) {
    return NULL;
  }
  next = &sim->traces[sim->trace_count % sim->trace_capacity];
  if (sim->trace_count >= sim->trace_capacity) {
    free ((char *)(uintptr_t)next->text);
  }
  raft_zero (next, sizeof *next);
  sim->trace_count++;
  return next;
}

const struct raft_trace *sim_trace_at (const struct simulation *sim,
                                       size_t number) {
  size_t count = sim->trace_count;
  if (number < 1 || number > count
      || count - number >= sim->trace_capacity) {
    return NULL;
  }
  return &sim->traces[(number - 1) % sim->trace_capacity];
}

void sim_trace_keep (struct simulation *sim, enum raft_trace_kind kind,
                     raft_id member, const uint64_t fields[4]) {
  struct raft_trace *record = sim_trace_next (sim);
  raft_assert (record != NULL && member <= sim->member_count);
  record->time = sim->now;
  record->member = member;
  record->term = sim->checks->members[member].term;
  record->kind = kind;
  memcpy (record->fields, fields, 4 * sizeof fields[0]);
}

void sim_trace_event (struct simulation *sim, enum raft_trace_kind kind,
                      raft_id member) {
  const uint64_t fields[4] = { 0 };
  sim_trace_fields (sim, kind, member, fields);
}

void sim_trace_lost_message (struct simulation *sim,
                             const struct sim_event *event,
                             enum raft_reason why) {
  const uint64_t fields[4] = { event->message, event->source, event->target,
                               (uint64_t)why };
  if (event->message != 0) {
    sim_trace_fields (sim, RAFT_TRACE_SIM_LOST, event->target, fields);
  }
}

/* ---- operations -------------------------------------------------------- */

/* Returns the kept operation with this number, or NULL. Searches from the end,
** because an operation that completes has usually begun recently. */
static struct sim_kept_operation *find (struct simulation *sim,
                                        uint64_t number) {
  size_t at = sim->kept_count;
  while (at > 0 && sim->kept[at - 1].number > number) {
    at--;
  }
  return at > 0 && sim->kept[at - 1].number == number
           ? &sim->kept[at - 1]
           : NULL;
}

/* Drops the older half of the kept operations. */
static void drop_oldest (struct simulation *sim) {
  size_t dropped = (sim->kept_count + 1) / 2;
  for (size_t i = 0; i < dropped; i++) {
    free (sim->kept[i].bytes);
  }
  sim->kept_count -= dropped;
  memmove (sim->kept, sim->kept + dropped,
           sim->kept_count * sizeof *sim->kept);
}

void sim_trace_invoked (struct simulation *sim,
                        const struct sim_operation *operation,
                        uint32_t client, struct wire_view bytes) {
  struct sim_kept_operation *kept;
  if (sim->trace_capacity == 0) {
    return;
  } else if (sim->kept_count >= sim->trace_capacity) {
    drop_oldest (sim);
  }
  sim->kept
    = sim_check_grow (sim->kept, &sim->kept_capacity,
                      sim->kept_count + 1, sizeof *sim->kept);
  kept = &sim->kept[sim->kept_count];
  memset (kept, 0, sizeof *kept);   /* the slot may hold stale data */
  kept->bytes = malloc (bytes.size + 1);
  raft_assert (kept->bytes != NULL);
  memcpy (kept->bytes, bytes.data, bytes.size);
  kept->size = bytes.size;
  kept->client = client;
  kept->number = operation->number;
  kept->kind = operation->kind;
  kept->from = sim->now;
  sim->kept_count++;
}

void sim_trace_done (struct simulation *sim,
                     const struct sim_operation *operation) {
  struct sim_kept_operation *kept = find (sim, operation->number);
  uint8_t *bytes;
  if (sim->steps != NULL) {
    sim_steps_answer (sim, operation);
  }
  if (kept == NULL) {
    return;
  }
  bytes = realloc (kept->bytes, kept->size + operation->size + 1);
  raft_assert (bytes != NULL);
  if (operation->size > 0) {
    memcpy (bytes + kept->size, operation->bytes, operation->size);
  }
  kept->bytes = bytes;
  kept->result_size = operation->size;
  kept->to = sim->now;
  kept->youngest = sim->counters.invoked;
  kept->status = operation->status;
}

void sim_trace_free_operations (struct simulation *sim) {
  for (size_t i = 0; i < sim->kept_count; i++) {
    free (sim->kept[i].bytes);
  }
  free (sim->kept);
}
