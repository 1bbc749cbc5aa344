/* SPDX-License-Identifier: MIT
**
** clock.h - a clock that changes only when a spec sets it.
**
** Its random numbers are derived from a counter, so they are equal in every
** run. */

#ifndef RAFT_SPEC_PROBE_CLOCK_H
#define RAFT_SPEC_PROBE_CLOCK_H

#include "base/checksum.h"
#include "port/clock.h"

struct probe_clock {
  struct port_clock port; /* must be the first field */
  raft_time now;
  raft_time wall;
  uint64_t draws;
};

static inline raft_time probe_clock_now (struct port_clock *port) {
  return ((struct probe_clock *)(void *)port)->now;
}

static inline raft_time probe_clock_wall (struct port_clock *port) {
  return ((struct probe_clock *)(void *)port)->wall;
}

static inline uint64_t probe_clock_random (struct port_clock *port) {
  return raft_mix (++((struct probe_clock *)(void *)port)->draws);
}

static inline void probe_clock_init (struct probe_clock *clock) {
  clock->port.now = probe_clock_now;
  clock->port.wall = probe_clock_wall;
  clock->port.random = probe_clock_random;
  clock->now = RAFT_SECOND;
  clock->wall = RAFT_SECOND;
  clock->draws = 0;
}

#endif
