/* SPDX-License-Identifier: MIT
**
** loop_time.c - measures how long the iterations of an event loop take. */

#include "uv/loop_time.h"

#include <string.h>
#include <time.h>

/* Reading the processor time is a system call, so real_loop_time_end reads it
** only once the loop has been busy for this many nanoseconds since the last
** reading. 'longest_cpu' can be wrong by about this amount. */
#define SAMPLE_NS 500000u

int real_loop_time_start (struct real_loop_time *loop_time, uv_loop_t *loop) {
  memset (loop_time, 0, sizeof *loop_time);
  return uv_loop_configure (loop, UV_METRICS_IDLE_TIME);
}

static uint64_t cpu_time (void) {
  struct timespec used = { 0, 0 };
  (void)clock_gettime (CLOCK_THREAD_CPUTIME_ID, &used);
  return (uint64_t)used.tv_sec * 1000000000u + (uint64_t)used.tv_nsec;
}

void real_loop_time_change_thread (struct real_loop_time *loop_time) {
  loop_time->cpu = cpu_time ();
  loop_time->unsampled = 0;
}

/* Updates 'longest_cpu', the most processor time that one iteration has used.
** The thread's processor time since the last reading may span several
** iterations. So it is capped at 'worked', the duration of this iteration
** without the time spent waiting for events. */
static void sample_cpu (struct real_loop_time *loop_time, uint64_t worked) {
  uint64_t cpu = cpu_time ();
  uint64_t used = cpu - loop_time->cpu;
  used = used < worked ? used : worked;
  if (used / 1000 > loop_time->longest_cpu) {
    loop_time->longest_cpu = used / 1000;
  }
  loop_time->cpu = cpu;
  loop_time->unsampled = 0;
}

void real_loop_time_end (struct real_loop_time *loop_time, uv_loop_t *loop) {
  uint64_t now = uv_hrtime ();
  uint64_t idle = uv_metrics_idle_time (loop);
  uint64_t passed = now - loop_time->ended;
  uint64_t waited = idle - loop_time->idle;
  uint64_t worked = passed > waited ? passed - waited : 0;
  if (loop_time->ended != 0) {
    raft_durations_add (&loop_time->work, worked / 1000);
    loop_time->unsampled += worked;
    if (loop_time->unsampled >= SAMPLE_NS) {
      sample_cpu (loop_time, worked);
    }
  }
  loop_time->ended = now;
  loop_time->idle = idle;
}
