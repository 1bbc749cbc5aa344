/* SPDX-License-Identifier: MIT
**
** clock.c - the clocks and the random numbers of a simulated member. */

#include "base/checksum.h"
#include "sim/member/member.h"

static struct sim_member *of_clock (struct port_clock *clock) {
  return (struct sim_member *)(void *)((char *)clock
                                       - offsetof (struct sim_member, clock));
}

static raft_time clock_now (struct port_clock *clock) {
  const struct sim_member *member = of_clock (clock);
  return sim_drift_now (&member->drift, member->sim->now);
}

/* A time in 2026, so that wall clock times look realistic in records. */
#define WALL_START ((raft_time)1767225600 * RAFT_SECOND)

static raft_time clock_wall (struct port_clock *clock) {
  struct sim_member *member = of_clock (clock);
  return WALL_START + member->sim->now + member->wall_offset;
}

/* Returns a random number for a member, if the option 'bits_by_time' is set.
** The number depends on the time, not on how many numbers the member drew
** before. So removing an event while minimising a failed run does not change
** the later numbers. If a member asks several times within one microsecond,
** the counter 'drawn' makes the results differ. */
static uint64_t bits_by_time (struct sim_member *member, uint32_t scope) {
  struct simulation *sim = member->sim;
  struct sim_subject subject = sim_subject_of (SIM_SUBJECT_PROCESS, scope,
                                               (uint32_t)sim->now);
  member->drawn = member->drawn_at == sim->now ? member->drawn + 1 : 0;
  member->drawn_at = sim->now;
  return raft_mix (sim_decisions_bits (&sim->decisions, SIM_DECISION_BITS,
                                       subject)
                   + member->drawn);
}

static uint64_t clock_random (struct port_clock *clock) {
  struct sim_member *member = of_clock (clock);
  uint32_t scope = sim_scope_member (member->id);
  return member->sim->options.bits_by_time == 0
           ? sim_bits (member->sim, SIM_SUBJECT_PROCESS, scope)
           : bits_by_time (member, scope);
}

void sim_clock_init (struct sim_member *member) {
  member->clock.now = clock_now;
  member->clock.wall = clock_wall;
  member->clock.random = clock_random;
}
