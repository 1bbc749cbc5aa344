/* SPDX-License-Identifier: MIT
**
** ticks.h - what the machine asks of its member: a tick at some time, and that
** waiting queries run again. requests/ acts on both. */

#ifndef RAFT_REPLICA_MACHINE_TICKS_H
#define RAFT_REPLICA_MACHINE_TICKS_H

#include "port/machine.h"

struct replica;

struct machine_ticks {
  bool is_supported;    /* the running code has on_tick() */
  raft_time wanted_us;  /* the last answer of next_tick() */
  unsigned backoff;     /* how often failures have doubled the gap */
  raft_time warned_at;  /* when a failure was last logged; 0: never */
  uint64_t applied;     /* ticks since the start of this member */
  uint64_t failures;
  bool has_wakes;       /* the last batch has wakes that nobody has taken */
  bool wakes_all;
};

/* Topics that the machine has woken, as an array of hashes. */
struct replica_wakes {
  const uint8_t *topics;
  size_t count;
  bool is_all;
};

/* Returns whether the running code has the method on_tick. */
bool replica_has_ticks (const struct replica *replica);
/* Returns the steady time after the last tick at which the machine wants the
** next one, or MACHINE_NO_TICK. */
raft_time replica_wanted_tick (const struct replica *replica);
/* Returns the least time between two ticks, which grows while they fail. */
raft_time replica_tick_gap (const struct replica *replica);
/* Returns false if the machine has woken nothing since the last call. *wakes is
** valid until the next batch starts. */
bool replica_take_wakes (struct replica *replica, struct replica_wakes *wakes);

#endif
