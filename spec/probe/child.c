/* SPDX-License-Identifier: MIT
**
** child.c - compiles bindings/machine/freeze/child.c a second time, so that
** specs can advance its clock and make its fork () fail. That file runs a
** function in a child process and reads the child's output. */

#include <pthread.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "bindings/compat.h"
#include "bindings/machine/freeze/child.h"

/* How often a spec polls the child process before giving up. That many polls
** take at least 30 s. */
#define READS_MAX 30000

static time_t seconds;
static bool fork_fails;

static inline int fake_time (clockid_t clock, struct timespec *time) {
  *time = (struct timespec){ .tv_sec = seconds };
  return clock == CLOCK_MONOTONIC ? 0 : clock_gettime (clock, time);
}

static void fake_child_free (struct machine_child *child);

#define clock_gettime fake_time
#define fork() (fork_fails ? -1 : fork ())
#define machine_child_start fake_child_start
#define machine_child_write fake_child_write
#define machine_child_read fake_child_read
#define machine_child_free fake_child_free
#include "bindings/machine/freeze/child.c"

void raft_probe_child (lua_State *L);

struct trial {
  struct machine_child *child;
  struct raft_buffer bytes;
};

static void greet_and_hang (struct machine_child *child, void *argument,
                            struct child_result *result) {
  uint8_t byte = 1;
  (void)argument, (void)result;
  fake_child_write (child, &(struct raft_buffer){ .data = &byte, .size = 1 });
  (void)sleep (600);
}

static int read_later (struct trial *trial) {
  struct child_result result;
  (void)usleep (1000);
  return fake_child_read (trial->child, &trial->bytes, 1, &result);
}

static void *start (void *argument) {
  struct trial *trial = argument;
  trial->child = fake_child_start (greet_and_hang, NULL);
  while (trial->child != NULL && trial->bytes.size == 0
         && read_later (trial) == RAFT_EBUSY) {
  }
  return NULL;
}

/* hung_child (event) forks a child that hangs, and simulates one of the events
** listed below. Returns "not started" if there is no child, "lost" if
** machine_child_read reports that the child has ended, or "awaited" if that
** function still waits for the child after READS_MAX polls. */
static int hung_child (lua_State *L) {
  static const char *const events[]
    = { "fork fails", "time passes", "parent ends", NULL };
  enum { FORK_FAILS, TIME_PASSES, PARENT_ENDS };
  int event = luaL_checkoption (L, 1, NULL, events), status = RAFT_EBUSY;
  struct trial trial = { .child = NULL };
  const char *outcome = "not started";
  pthread_t parent;
  raft_buffer_init (&trial.bytes, &raft_memory_plain);
  fork_fails = event == FORK_FAILS;
  if (event != PARENT_ENDS) {
    (void)start (&trial);
  } else if (pthread_create (&parent, NULL, start, &trial) == 0) {
    (void)pthread_join (parent, NULL);
  }
  for (int i = 0; trial.bytes.size > 0 && status == RAFT_EBUSY && i < READS_MAX;
       i++) {
    seconds += event == TIME_PASSES;
    status = read_later (&trial);
    outcome = status == RAFT_ECLOSED ? "lost" : "awaited";
  }
  lua_pushstring (L, fork_fails && trial.child != NULL ? "lost" : outcome);
  fake_child_free (trial.child);
  raft_buffer_free (&trial.bytes);
  return 1;
}

/* descriptor_limit (count) sets the soft limit on open files, and returns the
** previous limit. */
static int descriptor_limit (lua_State *L) {
  struct rlimit limit;
  (void)getrlimit (RLIMIT_NOFILE, &limit);
  lua_pushinteger (L, (lua_Integer)limit.rlim_cur);
  limit.rlim_cur = (rlim_t)luaL_checkinteger (L, 1);
  (void)setrlimit (RLIMIT_NOFILE, &limit);
  return 1;
}

void raft_probe_child (lua_State *L) {
  lua_pushcfunction (L, hung_child);
  lua_setfield (L, -2, "hung_child");
  lua_pushcfunction (L, descriptor_limit);
  lua_setfield (L, -2, "descriptor_limit");
}
