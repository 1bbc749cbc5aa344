/* SPDX-License-Identifier: MIT
**
** loop_time.h - measures how long the iterations of an event loop take.
**
** Records the time from one iteration to the next without the time spent
** waiting for events. Also records the most processor time that one iteration
** has used. Unlike elapsed time, that figure does not grow when other processes
** keep the processors busy. */

#ifndef RAFT_UV_LOOP_TIME_H
#define RAFT_UV_LOOP_TIME_H

#include <uv.h>

#include "base/duration.h"

struct real_loop_time {
  struct raft_durations work;
  uint64_t longest_cpu; /* in microseconds */
  uint64_t cpu;       /* the thread's processor time when last read, in ns */
  uint64_t unsampled; /* the loop's busy time since 'cpu' was read, in ns */
  uint64_t ended; /* end of the last iteration, nanoseconds; 0: none */
  uint64_t idle;  /* total time spent waiting for events, in ns */
};

/* Starts measuring. Returns 0 or a libuv error. */
int real_loop_time_start (struct real_loop_time *loop_time, uv_loop_t *loop);
/* Call this on a thread that starts the loop or takes it over from another
** thread. */
void real_loop_time_change_thread (struct real_loop_time *loop_time);
/* Call at the end of each iteration. */
void real_loop_time_end (struct real_loop_time *loop_time, uv_loop_t *loop);

#endif
