/* SPDX-License-Identifier: MIT
**
** output.c - passes what the machine prints to the member's trace.
**
** A restart applies entries again, and their prints would look like new events.
** So the member drops the output of entries that it has had before.
**
** Rule: an entry prints at most once on a member. The entries that the member
**       found in its log at the start count as printed. */

#include "replica/machine/output.h"

#include "replica/internal.h"
#include "replica/machine/internal.h"

/* The rate limit: a burst of lines at once, and then one in each interval. */
#define BURST_LINES 1000
#define INTERVAL_US (RAFT_SECOND / 100)
#define PROGRESS_US (2 * RAFT_SECOND)

void replica_output_start (struct replica *replica, raft_index last,
                           raft_term term) {
  replica->machine->output.opened_last = last;
  replica->machine->output.opened_term = term;
}

void replica_output_progress (struct replica *replica) {
  struct replica_output *self = &replica->machine->output;
  if (self->applied < self->opened_last
      && replica_work_us (replica) >= self->shown_us + PROGRESS_US) {
    self->shown_us = replica_work_us (replica);
    replica_trace (replica, RAFT_TRACE_REPLAYING, self->applied,
                   self->opened_last, 0);
  }
}

static uint32_t room_now (struct replica *replica) {
  struct replica_output *self = &replica->machine->output;
  uint64_t back = (replica->now - self->used_at) / INTERVAL_US;
  if (replica->options.is_punctual) {
    return BURST_LINES; /* in a unit test, time may never pass */
  }
  self->used -= back < self->used ? (uint32_t)back : self->used;
  self->used_at += back * INTERVAL_US;
  return BURST_LINES - self->used;
}

/* Returns the first entry of the batch that may print. An entry of a later term
** has replaced the one that the member found at its index. */
static raft_index first_new (struct replica *replica) {
  struct replica_output *self = &replica->machine->output;
  const struct replica_apply *apply = &replica->machine->apply;
  raft_index first = apply->next;
  while (first < apply->batch_end
         && (first <= self->applied
             || (first <= self->opened_last
                 && apply->plans[first - apply->next].term
                      <= self->opened_term))) {
    first++;
  }
  if (self->applied < apply->batch_end) {
    self->applied = apply->batch_end - 1;
  }
  return first;
}

void replica_output_allow (struct replica *replica,
                           struct machine_request *request) {
  const struct raft_tracer *tracer = replica->options.tracer;
  struct machine_output *output = &request->output;
  output->is_wanted
    = tracer != NULL && (tracer->levels & RAFT_TRACE_WARN) != 0;
  output->first = request->operation == MACHINE_APPLY ? first_new (replica) : 0;
  output->room = room_now (replica);
  output->dropped = 0;
  raft_buffer_init (&output->lines, &raft_memory_plain);
}

void replica_output_write (struct replica *replica,
                           struct machine_request *request) {
  struct replica_output *self = &replica->machine->output;
  struct machine_output *output = &request->output;
  const struct machine_line *lines = (const void *)output->lines.data;
  size_t count = output->lines.size / sizeof *lines;
  /* Other requests may have used the room since this one was submitted. */
  for (size_t i = 0; i < count; i++) {
    if (room_now (replica) == 0) {
      self->dropped++;
      continue;
    }
    self->used++;
    replica_trace_text (replica, lines[i].is_error ? RAFT_TRACE_LUA_ERROR
                                                   : RAFT_TRACE_PRINT,
                        lines[i].index, 0, lines[i].text);
  }
  raft_buffer_free (&output->lines);
  self->dropped += output->dropped;
  if (self->dropped > 0 && replica->now >= self->reports_at) {
    replica_trace (replica, RAFT_TRACE_PRINT_DROPPED, self->dropped, 0, 0);
    self->dropped = 0;
    self->reports_at = replica->now + RAFT_SECOND;
  }
}
