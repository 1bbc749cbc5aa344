/* SPDX-License-Identifier: MIT
**
** partial_heal.h - healing only a majority after the fault phase.
**
** The remaining ("unhealed") members keep a fault permanently. The healed
** members can reach each other and all clients, so they must still make
** progress. See Howard and Abraham, "Raft does not guarantee liveness in the
** face of network faults", 2020.
**
** The unhealed members are chosen with random numbers that do not depend on how
** many faults were generated before. A replay, which generates no faults,
** therefore chooses the same members. */

#ifndef RAFT_SIM_FAULTS_PARTIAL_HEAL_H
#define RAFT_SIM_FAULTS_PARTIAL_HEAL_H

#include "base/types.h"

struct simulation;

/* The kinds of healing, as X(symbol, name, description). The description gives
** the state in which the unhealed members are left. */
#define SIM_HEALS(X)                                           \
  X(ALL, "all", "all members are healed")                      \
  X(DEAD, "dead", "without power")                             \
  X(PAUSED, "paused", "paused, with open connections")         \
  X(SILENT, "silent", "unreachable, for clients too")          \
  X(DEAF, "deaf", "sends to members, but receives nothing")    \
  X(MUTE, "mute", "receives from members, but cannot send")    \
  X(BRIDGED, "bridged", "connected to one healed member only") \
  X(RINGED, "ringed", "connected to its neighbours only")      \
  X(FLAPPING, "flapping", "reachable and unreachable in turn") \
  X(SOME, "some", "by the seed: all in half of the runs, or one of the above") \
  X(UNFIT, "unfit", "with cut links, full disks and hung machines")

enum sim_heal {
#define X(symbol, word, meaning) SIM_HEAL_##symbol,
  SIM_HEALS (X)
#undef X
  SIM_HEAL_COUNT
};

struct sim_partial_heal {
  enum sim_heal heal;
  uint32_t voters;  /* bit i: the members' logs agree that i is a voter */
  uint32_t members; /* bit i: member i is not healed */
  uint32_t cut_off; /* flapping members that are cut off now */
  uint32_t draws;
  uint32_t excused; /* calls that had to fail because of the remaining fault */
};

/* Selects the members that are not healed, and applies their fault. All other
** faults must have ended. */
void sim_partial_heal_begin (struct simulation *sim);
/* To be called regularly. With SIM_HEAL_FLAPPING, randomly disconnects and
** reconnects the unhealed members; otherwise does nothing. */
void sim_partial_heal_step (struct simulation *sim);

bool sim_is_unhealed (const struct simulation *sim, raft_id member);
/* Returns whether this run's fault leaves an unhealed member some working
** links, so that it may be leader. Some healed members may be unable to reach
** such a leader. */
bool sim_unhealed_may_lead (const struct simulation *sim);

const char *sim_heal_name (enum sim_heal heal);

#endif
