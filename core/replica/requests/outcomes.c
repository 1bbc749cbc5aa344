/* SPDX-License-Identifier: MIT
**
** outcomes.c - counts clients' commands and queries by outcome: success or an
** error code. */

#include "replica/requests/outcomes.h"

#include "replica/status_map.h"

#define X(symbol, number, name, text)                                         \
  _Static_assert ((number) < REPLICA_OUTCOME_CODES, name);
RAFT_ERRORS (X)
#undef X

void replica_outcomes_add (struct replica_outcomes *outcomes, int status,
                           raft_time took) {
  if (status <= 0 && status > -REPLICA_OUTCOME_CODES) {
    outcomes->counts[-status]++;
  }
  if (status == RAFT_OK || status == RAFT_EAPPLY_FAILED) {
    raft_durations_add (&outcomes->took, took);
  }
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
  map_add (map, counts, map_end (&inner, &map->values));
  map_numbers (map, buckets, outcomes->took.buckets, RAFT_DURATION_BUCKETS);
  map_number (map, total, outcomes->took.total);
}
