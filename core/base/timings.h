/* SPDX-License-Identifier: MIT
**
** timings.h - all timings of a member, with default and meaning.
**
** The engine, the runtimes, raft.node, serve --timings and the simulator all
** take their timings from this table. A new one needs a row, and a description
** for users in lua/raft/internal/member/node/schemas.lua. */

#ifndef RAFT_BASE_TIMINGS_H
#define RAFT_BASE_TIMINGS_H

#include "base/types.h"

/* X(name, option of raft.node, default, meaning). */
#define RAFT_TIMINGS(X)                                                        \
  X(heartbeat_us, "heartbeat", 50 * RAFT_MILLISECOND,                          \
    "time between heartbeats; 0: default")                                     \
  X(election_us, "election_timeout", 250 * RAFT_MILLISECOND,                   \
    "fixed election timeout; 0: it adapts")                                    \
  X(election_spread_us, "election_spread", 250 * RAFT_MILLISECOND,             \
    "random part of the election timeout; 0: default")                         \
  X(check_quorum_us, "check_quorum", 500 * RAFT_MILLISECOND,                   \
    "time until a leader without a majority steps down; 0: default")           \
  X(idle_after_us, "idle_after", 0,                                            \
    "idle time after which a leader sends fewer heartbeats; 0: never")

struct raft_timings {
#define X(name, option, value, meaning) raft_time name;
  RAFT_TIMINGS (X)
#undef X
};

/* Returns 'given' with the default in place of each timing that is 0. */
static inline struct raft_timings raft_timings_filled (
  struct raft_timings given) {
#define X(name, option, value, meaning)                                        \
  given.name = given.name != 0 ? given.name : (value);
  RAFT_TIMINGS (X)
#undef X
  return given;
}

#endif
