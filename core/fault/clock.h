/* SPDX-License-Identifier: MIT
**
** clock.h - a wrapper that injects faults into a port_clock.
**
** The wall clock can jump, and the monotonic clock can be too fast or too slow.
** The monotonic clock never runs backwards. Random numbers come from the
** wrapped clock. */

#ifndef RAFT_FAULT_CLOCK_H
#define RAFT_FAULT_CLOCK_H

#include "port/clock.h"

#define FAULT_CLOCK_PPM_MIN (-500000) /* half the speed */
#define FAULT_CLOCK_PPM_MAX 1000000   /* twice the speed */

struct fault_clock {
  struct port_clock port; /* must be the first field */
  struct port_clock *below;
  int64_t wall_us;        /* added to the wall clock */
  int64_t ppm; /* drift in parts per million; positive: too fast */
  raft_time since;        /* time of the wrapped clock when 'ppm' was set */
  raft_time ours;         /* time of this clock when 'ppm' was set */
};

/* 'below' must stay valid as long as 'clock' is used. */
void fault_clock_init (struct fault_clock *clock, struct port_clock *below);
/* Moves the wall clock forwards or backwards. */
void fault_clock_jump (struct fault_clock *clock, int64_t by_us);
/* Sets the drift of the monotonic clock, within the limits above. */
void fault_clock_drift (struct fault_clock *clock, int64_t ppm);
/* Returns how long to sleep until 'clock' has advanced by 'us'. The result may
** be too short, but never too long. */
raft_time fault_clock_sleep_us (const struct fault_clock *clock, raft_time us);

#endif
