/* SPDX-License-Identifier: MIT
**
** outcomes.c - counts clients' commands and queries by outcome (success or an
** error code), and records how long they took.
**
** Totals cannot show whether calls fail now. So this file also counts the calls
** and failures of the current and the previous period, from which trouble.c
** reports failing calls. */

#include "replica/replies/outcomes.h"

#include <string.h>

#include "port/report.h"
#include "replica/common/status_map.h"

#define X(symbol, number, name, text)                                         \
  _Static_assert ((number) < REPLICA_OUTCOME_CODES, name);
RAFT_ERRORS (X)
#undef X

#define PERIOD_US (30 * RAFT_SECOND)

/* The same errors as in the alert RaftCommandsFail. */
static bool is_failure (int status) {
  return status == RAFT_EAPPLY_FAILED || status == RAFT_EOVERLOADED
         || status == RAFT_EUNKNOWN || status == RAFT_EDISK_FULL
         || status == RAFT_ENOMEM || status == RAFT_EDIVERGED;
}

static void begin_period (struct replica_outcomes *outcomes, raft_time now) {
  const struct replica_period none = { 0, 0 };
  bool is_next = now < outcomes->period_end + PERIOD_US;
  outcomes->earlier = is_next ? outcomes->latest : none;
  outcomes->latest = none;
  outcomes->period_end = (is_next ? outcomes->period_end : now) + PERIOD_US;
}

static bool is_refusal (int status, const char *text) {
  return status == RAFT_EAPPLY_FAILED && text != NULL
         && machine_is_refusal (text, strlen (text));
}

void replica_outcomes_add (struct replica_outcomes *outcomes, int status,
                           const char *text, raft_time arrived, raft_time now) {
  if (is_refusal (status, text)) {
    outcomes->refused++;
    status = RAFT_OK;
  } else if (status <= 0 && status > -REPLICA_OUTCOME_CODES) {
    outcomes->counts[-status]++;
  }
  if (status == RAFT_OK || status == RAFT_EAPPLY_FAILED) {
    raft_durations_add (&outcomes->took, now - arrived);
  }
  if (now >= outcomes->period_end) {
    begin_period (outcomes, now);
  }
  outcomes->latest.count += status != RAFT_ENOT_LEADER;
  if (status != RAFT_OK && is_failure (status)) {
    outcomes->latest.failed++;
    outcomes->last_failure = status;
  }
}

void replica_outcomes_map_recent (const struct replica_outcomes *outcomes,
                                  struct status_map *map, const char *key,
                                  raft_time now, struct recent_facts *recent) {
  struct replica_outcomes at = *outcomes;
  struct status_map inner;
  if (now >= at.period_end) {
    begin_period (&at, now);
  }
  map_init (&inner, map->values.memory);
  recent->count = at.latest.count + at.earlier.count;
  recent->failed = at.latest.failed + at.earlier.failed;
  recent->last_failure = at.last_failure;
  map_number (&inner, "count", recent->count);
  map_number (&inner, "failed", recent->failed);
  if (recent->failed > 0) {
    map_text (&inner, "last_failure", raft_error_name (at.last_failure));
  }
  map_add (map, key, map_end (&inner, &map->values));
}

/* Common outcomes are listed even while their count is 0. Prometheus computes
** rates from differences between samples, so it would miss the first events if
** their counter were absent from the earlier sample. */
static bool is_usual_outcome (int status) {
  return status == RAFT_OK || status == RAFT_EAPPLY_FAILED
         || status == RAFT_ENOT_LEADER || status == RAFT_EOVERLOADED;
}

void replica_outcomes_map (const struct replica_outcomes *outcomes,
                           struct status_map *map, const char *counts,
                           const char *buckets, const char *total) {
  struct status_map inner;
  map_init (&inner, map->values.memory);
  for (int i = 0; i < REPLICA_OUTCOME_CODES; i++) {
    if (outcomes->counts[i] > 0 || is_usual_outcome (-i)) {
      map_number (&inner, raft_error_name (-i), outcomes->counts[i]);
    }
  }
  if (outcomes->refused > 0) {
    map_number (&inner, "refused", outcomes->refused);
  }
  map_add (map, counts, map_end (&inner, &map->values));
  map_numbers (map, buckets, outcomes->took.buckets, RAFT_DURATION_BUCKETS);
  map_number (map, total, outcomes->took.total);
}
