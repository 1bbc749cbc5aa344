/* SPDX-License-Identifier: MIT
**
** estimate.c - predicts how long copying a machine's state for a snapshot will
** take, by scaling the duration of the last copy to the heap's current size.
**
** The heap size alone predicts the time for copying a state poorly, because
** long strings are not copied. Processor time is measured, so that a busy
** computer does not inflate the estimate. */

#include "bindings/machine/freeze/estimate.h"

#include <time.h>

/* A heap below this size is copied so quickly that the pause is ignored. Its
** copy time is not used to predict the time for larger heaps. */
#define SMALL_BYTES ((uint64_t)1024 * 1024)
/* The speed that is assumed before the first copy. It is typical of a table
** with short keys and values. */
#define ASSUMED_BYTES_PER_US 400

static uint64_t object_bytes (const struct lua_machine *self) {
  return self->bytes - self->compact.bytes;
}

static raft_time processor_us (void) {
  struct timespec used = { 0, 0 };
  (void)clock_gettime (CLOCK_THREAD_CPUTIME_ID, &used);
  return (raft_time)used.tv_sec * RAFT_SECOND + (raft_time)used.tv_nsec / 1000;
}

raft_time machine_estimate_copy (const struct lua_machine *self) {
  uint64_t bytes = object_bytes (self);
  if (bytes < SMALL_BYTES || self->has_pieces
      || (self->compact.is_kv && self->compact.has_maps)) {
    return 0;
  }
  if (self->copy_bytes == 0) {
    return bytes / ASSUMED_BYTES_PER_US;
  }
  return self->copy_us * (bytes / 1024) / (self->copy_bytes / 1024);
}

int machine_measure_copy (struct machine_job *job,
                          int (*copy) (struct machine_job *job)) {
  uint64_t bytes = object_bytes (job->self);
  raft_time started = processor_us ();
  int status = copy (job);
  if (status == RAFT_OK && bytes >= SMALL_BYTES) {
    job->self->copy_us = processor_us () - started;
    job->self->copy_bytes = bytes;
  }
  return status;
}
