/* SPDX-License-Identifier: MIT
**
** disk.h - a simulated disk with one directory, behind the interface
** port/fs.h.
**
** The disk stores files and names twice: as a process sees them, and as they
** would be after a power loss. The difference between the two is kept as an
** ordered list of unsynced changes. That list contains written sectors, new
** file sizes, and created, renamed and removed names. The disk has no clock and
** draws no random numbers. The code that uses it (storage.c, or a test) decides
** when the oldest request completes (sim_disk_step), which request fails, and
** what survives a crash.
**
** Invariant: only a successful sync makes changes durable. After a failed sync
**            the sectors that it did not write are no longer marked as
**            unsynced, so a later sync does not write them either (Rebello et
**            al., "Can applications recover from fsync failures?", ATC'20).
**
** The same requests and decisions always produce the same disk contents. If
** memory runs out, an assertion ends the run. */

#ifndef RAFT_SIM_DISK_DISK_H
#define RAFT_SIM_DISK_DISK_H

#include "base/buffer.h"
#include "base/limit.h"
#include "base/types.h"
#include "port/fs.h"

#define SIM_SECTOR_BYTES 512 /* each sector is written atomically */

/* Default segment size of logs on simulated disks. Opening a log reads whole
** segments, so small ones let members restart quickly; they also make the log
** roll over to a new segment often. */
#define SIM_SEGMENT_BYTES (128 * RAFT_KIB)

/* Decides which unsynced changes survive a crash or a failed write or sync. The
** disk calls 'keep' once per change, in order; true keeps the change. */
struct sim_keep_policy {
  bool (*keep) (struct sim_keep_policy *policy);
};

/* A policy under which unsynced change i survives if bit i of 'mask' is set.
** For i >= 64 the bits are derived from 'mask' with raft_mix. */
struct sim_keep_mask {
  struct sim_keep_policy policy; /* must be the first field */
  uint64_t mask;
  uint32_t calls;       /* calls so far */
};

enum sim_disk_fault {
  SIM_DISK_WRITE = 1, /* FS_WRITE and FS_ALLOCATE */
  SIM_DISK_SYNC,      /* FS_SYNC and FS_SYNC_DIRECTORY */
  SIM_DISK_ANY,       /* every request except FS_CLOSE */
  /* Requests that need a descriptor. This failure lasts until cancelled. */
  SIM_DISK_OPEN,
  SIM_DISK_FAULTS
};

struct sim_disk_counts {
  uint64_t requests;  /* all requests that were performed */
  /* requests that change contents, sizes or names, and syncs */
  uint64_t changes;
  uint64_t writes;
  uint64_t syncs;
  uint64_t failed;    /* requests failed by sim_disk_fail */
  uint64_t failed_directory_syncs;
  uint64_t full;      /* requests refused for lack of space */
  uint64_t sectors_lost; /* unsynced sectors lost in crashes */
  uint64_t names_lost;
};

struct sim_disk;

void sim_keep_mask_init (struct sim_keep_mask *mask, uint64_t bits);

/* Makes a disk with an empty directory and unlimited capacity. Returns NULL
** when out of memory. */
struct sim_disk *sim_disk_new (void);
void sim_disk_free (struct sim_disk *disk); /* NULL is ignored */

/* Returns the file system interface through which requests are submitted. Valid
** until sim_disk_free. */
struct port_fs *sim_disk_port (struct sim_disk *disk);

/* ---- performing requests ----------------------------------------------- */

/* The number of pending requests, and the oldest one or NULL. */
size_t sim_disk_pending (const struct sim_disk *disk);
const struct fs_request *sim_disk_oldest (const struct sim_disk *disk);

/* Performs the oldest request and calls its 'done'. Returns false when no
** request is pending. */
bool sim_disk_step (struct sim_disk *disk);
/* Performs requests until none is pending. */
void sim_disk_drain (struct sim_disk *disk);

/* To be called when the process ends: drops its pending requests without
** calling 'done', and closes its files and its lock. Unsynced changes stay
** visible to the next process. */
void sim_disk_kill (struct sim_disk *disk);
/* A power loss: as sim_disk_kill, but unsynced changes are lost unless
** 'policy' keeps them. */
void sim_disk_crash (struct sim_disk *disk, struct sim_keep_policy *policy);

/* For the 'keep' callback of a sim_keep_policy during a crash. Returns true if
** the change that 'keep' must decide on is to a file name, and false if it is
** to file contents. */
bool sim_disk_asks_names (const struct sim_disk *disk);
/* The number of unsynced changes. A crash calls the policy once for each. */
uint32_t sim_disk_unsynced (const struct sim_disk *disk);
/* Returns whether no change is unsynced, and the visible names and contents
** equal the durable ones. */
bool sim_disk_is_synced (const struct sim_disk *disk);

/* These two functions let a test simulate several processes on one disk. After
** sim_disk_become, requests count as those of 'process', which is any nonzero
** number. A process keeps its lock and its open files until sim_disk_release is
** called for it. */
void sim_disk_become (struct sim_disk *disk, uint64_t process);
void sim_disk_release (struct sim_disk *disk, uint64_t process);

/* ---- faults ------------------------------------------------------------ */

/* Schedules a failure: the next 'after' requests of kind 'fault' run normally,
** and the following request fails with 'status'. Only one failure can be
** scheduled per kind. A status of 0 cancels it. */
void sim_disk_fail (struct sim_disk *disk, enum sim_disk_fault fault,
                    uint64_t after, int status);
/* Sets the policy that decides how much of a failed write or sync reaches the
** disk. NULL, the default, keeps nothing. The disk does not copy the policy,
** which must stay valid until it is replaced. */
void sim_disk_set_keep_policy (struct sim_disk *disk,
                               struct sim_keep_policy *policy);

/* Limits the total size of all files; 0 means unlimited. Existing files are
** kept, and writes to space that is already allocated still succeed. */
void sim_disk_set_capacity (struct sim_disk *disk, uint64_t bytes);
/* Until the next sim_disk_set_capacity, those writes fail too, as on a full
** copy-on-write file system. */
void sim_disk_refuse_writes (struct sim_disk *disk);
uint64_t sim_disk_used (const struct sim_disk *disk);

/* Makes syncs succeed without making anything durable, as a broken disk
** may. */
void sim_disk_set_lying (struct sim_disk *disk, bool lies);
bool sim_disk_lies (const struct sim_disk *disk);

/* Each of these three functions damages a file. The change is visible and
** durable at once. Returns RAFT_OK, or RAFT_ENOT_FOUND when there is no such
** file or it is too short. */
int sim_disk_flip (struct sim_disk *disk, const char *name, uint64_t offset,
                   unsigned bit);
int sim_disk_truncate (struct sim_disk *disk, const char *name,
                       uint64_t size);
int sim_disk_remove (struct sim_disk *disk, const char *name);
/* Stores a whole file, replacing one with that name. */
void sim_disk_put (struct sim_disk *disk, const char *name,
                   const void *bytes, size_t size);

/* ---- reading ----------------------------------------------------------- */

/* Appends to 'out' the sorted names of all files, each with a terminating zero:
** the names that a process sees, or with 'durable' those that would survive a
** power loss. Returns RAFT_OK or RAFT_ENOMEM. */
int sim_disk_names (const struct sim_disk *disk, bool durable,
                    struct raft_buffer *out);
/* Appends the contents of a file: what a process reads, or with 'durable' what
** would survive a power loss. Returns RAFT_OK, RAFT_ENOT_FOUND or
** RAFT_ENOMEM. */
int sim_disk_contents (const struct sim_disk *disk, const char *name,
                       bool durable, struct raft_buffer *out);

/* Returns a copy with the same files, names and unsynced changes, but without
** process, locks and open files. Copying is cheap, because unchanged parts of
** files are shared. */
struct sim_disk *sim_disk_copy (const struct sim_disk *disk);
/* Returns a copy as it would be after a power loss that no unsynced change
** survives. */
struct sim_disk *sim_disk_copy_durable (const struct sim_disk *disk);

/* Returns a hash of the visible files, the durable files and the unsynced
** changes. Failures scheduled with sim_disk_fail, and the capacity, do not
** affect the hash. */
uint64_t sim_disk_hash (const struct sim_disk *disk);

void sim_disk_get_counts (const struct sim_disk *disk,
                          struct sim_disk_counts *counts);

#endif
