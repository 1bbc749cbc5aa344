/* SPDX-License-Identifier: MIT
**
** clock.h - implements port/clock.h with the clocks of this computer.
**
** A clock set up by real_clock_init has no state and may be used on any thread.
** Random numbers come from the kernel. */

#ifndef RAFT_UV_CLOCK_H
#define RAFT_UV_CLOCK_H

#include "port/clock.h"

/* A clock that fetches many random numbers with one system call. Only one
** thread at a time may use the clock, and a forked child process must not use
** it, because the child would get the same numbers as its parent. */
struct real_buffered_clock {
  struct port_clock port; /* must be first */
  uint64_t numbers[32];
  size_t left;
};

void real_clock_init (struct port_clock *clock);
void real_buffered_clock_init (struct real_buffered_clock *clock);

#endif
