/* SPDX-License-Identifier: MIT
**
** storage.h - a member's disk with simulated delays and failures.
**
** A layer between the member and sim/disk/disk.h. The disk performs the
** requests in order; this layer decides when each one completes and whether it
** fails.
**
** To add a fault that affects single requests, add its rate to sim/options.h
** and its outcome to sim/schedule/decision.h, and make the random decision in
** storage.c (see SIM_DECISION_FAIL). To add a fault that lasts for a while, add
** its weight (relative frequency) to sim/options.h and its start and end to
** sim/schedule/action.h, and choose it in sim/faults/nemesis.c (see
** SIM_ACTION_SLOW). */

#ifndef RAFT_SIM_DISK_STORAGE_H
#define RAFT_SIM_DISK_STORAGE_H

#include "port/fs.h"
#include "sim/disk/disk.h"
#include "sim/simulation.h"

/* Which unsynced changes survive a crash. */
enum sim_keep {
  SIM_KEEP_SOME, /* each change survives at random */
  SIM_KEEP_NOTHING,
  SIM_KEEP_EVERYTHING,
  SIM_KEEP_CONTENTS /* changes to files' contents, but not to their names */
};

#define SIM_OLDER_MAX 16

/* What a disk durably contained at an earlier time. */
struct sim_older {
  struct sim_disk *disk;
  /* number of the last log batch that the member had synced, and so could have
  ** reported in its messages, when the copy was taken */
  uint64_t batch;
};

struct sim_storage {
  struct port_fs port;
  struct sim_member *member;
  struct sim_disk *disk;
  /* decides what survives a crash or a failed sync */
  struct sim_keep_policy policy;
  raft_time busy_until;
  uint64_t fails_in; /* the Nth write or sync from now on fails; 0: none */
  raft_time slow_us; /* added to the duration of each sync */
  raft_time slow_until; /* end of the last sync that 'slow_us' delayed */
  /* number of crashes, failed writes and failed syncs so far */
  uint32_t losses;
  /* number of unsynced changes kept or dropped so far in the current crash or
  ** failure */
  uint32_t decided;
  enum sim_keep keeps; /* what survives a crash */
  /* The copies of the disk taken after earlier syncs, oldest first, to which a
  ** fault can roll the disk back (faults/disk_rollback.h). When the array is
  ** full, every second copy is dropped and copies are taken less often. */
  struct sim_older older[SIM_OLDER_MAX];
  uint32_t older_count;
  uint32_t older_pause; /* syncs from one copy to the next */
  uint32_t older_syncs; /* syncs since the last copy */
  bool is_draining; /* requests complete at once, without events */
};

/* Returns RAFT_OK or RAFT_ENOMEM. */
int sim_storage_init (struct sim_storage *storage,
                      struct sim_member *member);
void sim_storage_free (struct sim_storage *storage);
/* Performs the oldest pending request, or makes it fail. 'number' identifies
** the request (sim_subject.code); a hash of 'number' and the seed decides
** whether the request fails at random. */
void sim_storage_step (struct sim_storage *storage, uint64_t number);
/* Performs all pending requests immediately. Used while a member's data
** directory is initialised. */
void sim_storage_drain (struct sim_storage *storage);
/* Returns whether old copies of disks are kept so that a fault can roll a disk
** back. A replay always keeps such copies, even if the option 'set_back' is 0,
** because the schedule may contain a rollback. */
bool sim_storage_keeps_older (const struct simulation *sim);
/* Replaces the disk by the copy storage->older[number]. The member's process
** must be down. */
void sim_storage_roll_back (struct sim_storage *storage, uint32_t number);
/* Simulate a power loss and a killed process, respectively. Both functions drop
** pending requests. */
void sim_storage_crash (struct sim_storage *storage);
void sim_storage_kill (struct sim_storage *storage);

#endif
