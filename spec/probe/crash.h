/* SPDX-License-Identifier: MIT
**
** crash.h - what crash.c and damage.c share: the expected log states, the
** counters and the first failure of a test run. */

#ifndef RAFT_SPEC_PROBE_CRASH_H
#define RAFT_SPEC_PROBE_CRASH_H

#include "bindings/value/field.h"
#include "spec/probe/scenario.h"

#define CRASH_SEGMENT_BYTES 4096

enum crash_way {
  WAY_POWER = 1,
  WAY_KILL,
  WAY_SYNC,
  WAY_WRITE,
  WAY_RECOVERY
};

/* Hashes of disks that were checked before. */
struct crash_seen {
  uint64_t *slots;
  size_t capacity; /* a power of two */
  size_t count;
};

struct crash_run {
  enum crash_way way;
  struct crash_seen seen;
  uint64_t moments;
  uint64_t images;
  uint64_t recoveries;
  uint32_t most_unsynced; /* most unsynced disk changes at any power loss */
  bool has_failed;
  struct raft_detail failure;
  /* states[n] is the expected log after write n; states[0] is the log as it
  ** was created. */
  struct scenario_state states[SCENARIO_STATES];
  /* The step that led to each state. */
  struct scenario_step steps[SCENARIO_STATES];
  uint64_t submitted;
};

/* The expected log states. A recovered log must be in one of them. */
struct crash_states {
  struct scenario_set set;
  bool may_be_missing; /* the log may not exist yet */
};

void crash_options (uint64_t seed, struct test_log_options *options);
void crash_fail (struct crash_run *run, const char *what,
                 const char *detail);

/* Starts creating the log on which the scenario runs. */
void crash_begin (struct crash_run *run, struct test_log *log);
/* Performs the scenario until its end, or until the log stops. */
void crash_perform (struct crash_run *run, struct test_log *log);

/* Fills 'valid' with the states that recovery may find if 'log' crashes now. */
void crash_valid_states (const struct crash_run *run,
                         const struct test_log *log,
                         struct crash_states *valid);

#endif
