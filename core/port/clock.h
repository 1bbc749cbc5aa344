/* SPDX-License-Identifier: MIT
**
** clock.h - the interface to time and randomness.
**
** The engine and the member have no other source of time or random numbers.
** They read 'now' once per event, and use that value throughout the event. This
** makes every simulated run reproducible. */

#ifndef RAFT_PORT_CLOCK_H
#define RAFT_PORT_CLOCK_H

#include "base/types.h"

struct port_clock {
  raft_time (*now) (struct port_clock *clock); /* monotonic, microseconds */
  /* Microseconds since 1970; may jump. */
  raft_time (*wall) (struct port_clock *clock);
  uint64_t (*random) (struct port_clock *clock); /* 64 random bits */
};

#endif
