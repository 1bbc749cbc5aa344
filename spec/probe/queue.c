/* SPDX-License-Identifier: MIT
**
** queue.c - compares the simulator's event queue with a linear search. */

#include "base/checksum.h"
#include "bindings/compat.h"
#include "sim/queue.h"

#define QUEUE_EVENTS 40

void raft_probe_queue (lua_State *L);

static struct sim_event *earliest_event (struct sim_event *events) {
  struct sim_event *best = NULL;
  for (struct sim_event *at = events; at < events + QUEUE_EVENTS; at++) {
    if (at->position != SIM_NOT_QUEUED
        && (best == NULL || at->time < best->time
            || (at->time == best->time && at->number < best->number))) {
      best = at;
    }
  }
  return best;
}

/* queue (steps, delay_us) moves, removes and pops events at random, with delays
** below 'delay_us'. Returns the number of popped events, and the number of pops
** that had a wrong result. */
static int exercise_queue (lua_State *L) {
  uint64_t steps = (uint64_t)luaL_checkinteger (L, 1);
  raft_time delay_us = (raft_time)luaL_checkinteger (L, 2), now = 0;
  struct sim_event events[QUEUE_EVENTS];
  struct sim_queue queue;
  lua_Integer popped = 0, wrong = 0;
  sim_queue_init (&queue);
  for (size_t i = 0; i < QUEUE_EVENTS; i++) {
    events[i] = (struct sim_event){ .position = SIM_NOT_QUEUED,
                                    .is_owned = true };
  }
  for (uint64_t step = 0; step < steps; step++) {
    uint64_t bits = raft_mix (step);
    struct sim_event *event = &events[bits / 8 % QUEUE_EVENTS];
    raft_time time = now + raft_mix (bits) % delay_us;
    if (bits % 8 < 5) {
      sim_queue_move (&queue, event, time);
    } else if (bits % 8 == 5) {
      sim_queue_remove (&queue, event);
    } else {
      event = earliest_event (events);
      event = event != NULL && event->time <= time ? event : NULL;
      wrong += sim_queue_pop (&queue, time) != event;
      popped += event != NULL;
      now = event != NULL ? event->time : time;
    }
  }
  sim_queue_free (&queue);
  lua_pushinteger (L, popped);
  lua_pushinteger (L, wrong);
  return 2;
}

void raft_probe_queue (lua_State *L) {
  lua_pushcfunction (L, exercise_queue);
  lua_setfield (L, -2, "queue");
}
