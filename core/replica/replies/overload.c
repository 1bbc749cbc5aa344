/* SPDX-License-Identifier: MIT
**
** overload.c - notices that callers give up while they wait for the machine. */

#include "raft/old_rules.h"
#include "replica/inside.h"
#include "replica/replies/inside.h"

#define HALF_LIFE_US (500 * RAFT_MILLISECOND) /* of the sums */
/* The earlier waits of a single caller never add up to this much. */
#define VAIN_LEAST_US (3 * HALF_LIFE_US)
#define HOLD_US (2 * RAFT_SECOND)   /* a state outlasts its latest evidence */
#define QUIET_US (60 * RAFT_SECOND) /* after which an overload is logged anew */

static void fade (struct overload_share *share, raft_time halvings) {
  share->all_us = halvings < 64 ? share->all_us >> halvings : 0;
  share->vain_us = halvings < 64 ? share->vain_us >> halvings : 0;
}

/* Adds the time that 'calls' have waited to the sums, and returns it. */
static raft_time count_wait (struct replica_overload *overload,
                             struct overload_calls *calls, raft_time now) {
  raft_time waited = now - calls->since;
  if (now - overload->halved_at >= HALF_LIFE_US) {
    raft_time halvings = (now - overload->halved_at) / HALF_LIFE_US;
    fade (&overload->of_calls, halvings);
    fade (&overload->of_connections, halvings);
    overload->halved_at += halvings * HALF_LIFE_US;
  }
  calls->since = now;
  overload->of_calls.all_us += waited * calls->count;
  overload->of_connections.all_us += waited;
  return waited;
}

/* Returns OVERLOAD_KINDS for a request that does not count. */
static enum overload_kind kind_of (const struct replica_caller *caller) {
  if (caller->counted == COUNTED_COMMAND) {
    return OVERLOAD_COMMANDS;
  }
  return replica_is_plain_query (caller) ? OVERLOAD_QUERIES : OVERLOAD_KINDS;
}

void replica_overload_on_call (struct replica *replica,
                               struct replica_connection *connection,
                               const struct replica_caller *caller) {
  enum overload_kind kind = kind_of (caller);
  if (kind != OVERLOAD_KINDS && connection->waiting[kind].count++ == 0) {
    connection->waiting[kind].since = replica->now;
  }
}

void replica_overload_on_answer (struct replica *replica,
                                 struct replica_connection *connection,
                                 const struct replica_caller *caller) {
  enum overload_kind kind = kind_of (caller);
  if (kind == OVERLOAD_KINDS) {
    return;
  }
  if (connection->waiting[kind].since != replica->now
      && !connection->has_ended) {
    (void)count_wait (&replica->replies->overload[kind],
                      &connection->waiting[kind], replica->now);
  }
  raft_assert (connection->waiting[kind].count > 0);
  connection->waiting[kind].count--;
}

/* Returns whether the share is too high. */
static bool add_vain (struct overload_share *share, raft_time waited) {
  bool is_several = share->vain_us > VAIN_LEAST_US;
  share->vain_us += waited;
  return is_several && share->vain_us > share->all_us / 10;
}

void replica_overload_on_give_up (struct replica *replica,
                                  const struct replica_caller *caller,
                                  enum overload_kind kind) {
  struct replica_overload *overload = &replica->replies->overload[kind];
  struct replica_connection *connection
    = replica_connection_find (&replica->replies->calls, caller->connection);
  raft_time now = replica->now, before = overload->of_calls.high_until, waited;
  struct overload_calls *calls;
  if (connection == NULL || connection->has_ended
      || connection->waiting[kind].count == 0
      || (replica->options.old_rules & RAFT_OLD_OVERLOAD) != 0) {
    return;
  }
  calls = &connection->waiting[kind];
  calls->gives_up_until = now + HOLD_US;
  waited = count_wait (overload, calls, now);
  if (add_vain (&overload->of_connections, waited)) {
    overload->of_connections.high_until = now + HOLD_US;
  }
  if (!add_vain (&overload->of_calls, waited * calls->count)
      && !replica_overload_is_crowded (replica, kind)) {
    return;
  }
  overload->of_calls.high_until = now + HOLD_US;
  if (before == 0 || now >= before + QUIET_US) {
    replica_trace_text (replica, RAFT_TRACE_WARNING, 0, 0,
                        kind == OVERLOAD_COMMANDS
                          ? "overloaded: callers give up waiting for commands"
                          : "overloaded: callers give up waiting for queries");
  }
}

bool replica_overload_met (const struct replica *replica,
                           enum overload_kind kind, raft_time since) {
  return since < replica->replies->overload[kind].of_calls.high_until;
}

bool replica_is_overloaded (const struct replica *replica) {
  raft_time now = replica->options.clock->now (replica->options.clock);
  return replica_overload_met (replica, OVERLOAD_COMMANDS, now)
         || replica_overload_met (replica, OVERLOAD_QUERIES, now);
}

bool replica_overload_is_crowded (const struct replica *replica,
                                  enum overload_kind kind) {
  return replica->now
         < replica->replies->overload[kind].of_connections.high_until;
}

bool replica_overload_reorders (const struct replica *replica,
                                const struct replica_caller *caller,
                                enum overload_kind kind) {
  const struct replica_connection *connection
    = replica_connection_find (&replica->replies->calls, caller->connection);
  return connection != NULL
         && replica->now < connection->waiting[kind].gives_up_until
         && replica_overload_met (replica, kind, replica->now);
}

bool replica_overload_demotes (const struct replica *replica,
                               const struct replica_caller *caller,
                               enum overload_kind kind) {
  const struct replica_connection *connection;
  if (!replica_overload_met (replica, kind, caller->arrived)) {
    return false;
  }
  connection
    = replica_connection_find (&replica->replies->calls, caller->connection);
  return connection == NULL || connection->has_ended;
}
