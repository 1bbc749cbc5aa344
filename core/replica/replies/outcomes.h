/* SPDX-License-Identifier: MIT
**
** outcomes.h - how the commands and queries of clients ended, and how long
** they took. */

#ifndef RAFT_REPLICA_REPLIES_OUTCOMES_H
#define RAFT_REPLICA_REPLIES_OUTCOMES_H

#include "base/duration.h"

#define REPLICA_OUTCOME_CODES 64 /* greater than every error number */

struct recent_facts;
struct status_map;

/* The requests of one period, except those that were sent on to the leader. */
struct replica_period {
  uint64_t count;
  uint64_t failed; /* through no fault of the caller, or in the machine */
};

struct replica_outcomes {
  /* The period that ends at 'period_end', and the one before. */
  struct replica_period latest;
  struct replica_period earlier;
  raft_time period_end;
  int last_failure;
  uint64_t counts[REPLICA_OUTCOME_CODES]; /* by number of the error; 0: ok */
  uint64_t refused; /* by a service, which is no error of the machine */
  /* Only requests that the machine answered are timed, because quick refusals
  ** would make an overloaded member look fast. */
  struct raft_durations took;
};

/* 'text' is the message of an error, or NULL. */
void replica_outcomes_add (struct replica_outcomes *outcomes, int status,
                           const char *text, raft_time arrived, raft_time now);
/* Adds the requests of the last 30 to 60 s to the status, under 'key'. */
void replica_outcomes_map_recent (const struct replica_outcomes *outcomes,
                                  struct status_map *map, const char *key,
                                  raft_time now, struct recent_facts *recent);
/* Adds three values to the status: the number of requests per outcome, the
** histogram of their durations, and the sum of those durations. 'counts',
** 'buckets' and 'total' are the keys of these values, in that order. */
void replica_outcomes_map (const struct replica_outcomes *outcomes,
                           struct status_map *map, const char *counts,
                           const char *buckets, const char *total);

#endif
