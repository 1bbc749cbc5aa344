/* SPDX-License-Identifier: MIT
**
** options.c - looks up the simulator's options and counters by name. */

#include "sim/options.h"

#include <string.h>

#include "base/error.h"
#include "base/panic.h"
#include "sim/disk/disk.h"

struct option_row {
  const char *name;
  size_t offset;
  uint64_t value;
};

static const struct option_row OPTIONS[] = {
#define X(name, value, unit, meaning) \
  { #name, offsetof (struct sim_options, name), value },
  SIM_OPTIONS (X)
#undef X
};

static const char *const COUNTERS[] = {
#define X(name, meaning) #name,
  SIM_COUNTERS (X)
#undef X
};

#define OPTION_COUNT (sizeof OPTIONS / sizeof OPTIONS[0])
#define COUNTER_COUNT (sizeof COUNTERS / sizeof COUNTERS[0])

static uint64_t *option_at (struct sim_options *options, size_t i) {
  return (uint64_t *)(void *)((char *)options + OPTIONS[i].offset);
}

void sim_options_default (struct sim_options *options) {
  for (size_t i = 0; i < OPTION_COUNT; i++) {
    *option_at (options, i) = OPTIONS[i].value;
  }
  options->replay = NULL;
  options->code = SIM_CODE_REPLICA;
  raft_limits_default (&options->limits);
  options->limits.segment_bytes = SIM_SEGMENT_BYTES;
  options->limits.batch_bytes = 32 * RAFT_KIB;
}

int sim_options_set (struct sim_options *options, const char *name,
                     uint64_t value) {
  for (size_t i = 0; i < OPTION_COUNT; i++) {
    if (strcmp (OPTIONS[i].name, name) == 0) {
      *option_at (options, i) = value;
      return RAFT_OK;
    }
  }
  return RAFT_ENOT_FOUND;
}

const char *sim_counter_name (size_t at) {
  return at < COUNTER_COUNT ? COUNTERS[at] : NULL;
}

uint64_t sim_counter_value (const struct sim_counters *counters, size_t at) {
  raft_assert (at < COUNTER_COUNT);
  return ((const uint64_t *)(const void *)counters)[at];
}

struct raft_timings sim_options_timings (const struct sim_options *options) {
  struct raft_timings timings;
#define X(name, option, value, meaning) timings.name = options->name;
  RAFT_TIMINGS (X)
#undef X
  return timings;
}
