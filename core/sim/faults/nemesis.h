/* SPDX-License-Identifier: MIT
**
** nemesis.h - random faults during the fault phase.
**
** Invariant: a majority keeps everything that was committed. Any number of
**            members may be down for a while, but fewer than half are wiped or
**            damaged (loss_limit.h), and other disks lose only unsynced
**            changes. */

#ifndef RAFT_SIM_FAULTS_NEMESIS_H
#define RAFT_SIM_FAULTS_NEMESIS_H

#include "sim/simulation.h"

/* The kinds of faults. Each has an option of the same name in sim/options.h,
** which describes the fault and sets its relative frequency. */
#define SIM_FAULTS(X)                                                       \
  X(crash) X(crash_all) X(kill) X(split) X(isolate) X(bridge) X(ring)       \
  X(one_way) X(deaf) X(client_cut) X(pause) X(reset) X(disk_failure)        \
  X(disk_slow) X(disk_full) X(machine_death) X(memory_death) X(wipe) X(rot) \
  X(jump) X(drift) X(client_reset) X(slow_link) X(lost_entry) X(lying_sync) \
  X(change) X(transfer) X(set_back) X(slow_network) X(disk_slow_all)        \
  X(upgrade) X(short_memory)

enum sim_fault {
  /* not a fault, but the event that chooses and starts the next fault */
  SIM_FAULT_NEXT = 0,
#define X(name) SIM_FAULT_##name,
  SIM_FAULTS (X)
#undef X
  SIM_FAULT_COUNT
};

#define SIM_CUTS_MAX 32 /* simultaneous partitions */

/* The links that one fault has blocked. */
struct sim_cut {
  bool is_held;
  unsigned count;
  struct sim_action parts[SIM_MEMBERS_MAX];
};

struct sim_nemesis {
  struct simulation *sim;
  struct sim_cut cuts[SIM_CUTS_MAX];
  raft_time quiet_until; /* no new fault before this time */
  uint32_t late_disks; /* bit n: the disk of member n was slow or full */
  unsigned losses; /* members wiped or damaged */
  bool has_changed; /* a configuration change was requested */
};

struct sim_nemesis *sim_nemesis_new (struct simulation *sim);
void sim_nemesis_free (struct sim_nemesis *nemesis);

/* Schedules the first random fault, if the options ask for any. */
void sim_nemesis_start (struct sim_nemesis *nemesis);
void sim_nemesis_handle (struct sim_nemesis *nemesis,
                         struct sim_event *event);

/* sim_nemesis_change asks the leader for a random membership change, and
** sim_nemesis_transfer asks it for a leadership transfer (operator.c). */
void sim_nemesis_change (struct sim_nemesis *nemesis);
void sim_nemesis_transfer (struct sim_nemesis *nemesis);

/* Ends all faults: heals the links, resumes or restarts the members, and stops
** disk faults and clock drift. Damaged files stay damaged, and wall clocks that
** have jumped stay wrong. */
void sim_nemesis_end (struct sim_nemesis *nemesis);

#endif
