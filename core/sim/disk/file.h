/* SPDX-License-Identifier: MIT
**
** file.h - a file of the simulated disk.
**
**   seen     |sector|sector| 0 0 |sector|     what a process reads
**   changes  (sector, bytes) (sector, bytes)  in order, since the last sync
**   stored   |sector| 0 0  | 0 0 |sector|     what survives power loss
**
** These three structures share sectors with each other and with copies of the
** disk (image.h). */

#ifndef RAFT_SIM_DISK_FILE_H
#define RAFT_SIM_DISK_FILE_H

#include "base/buffer.h"
#include "base/types.h"
#include "sim/disk/disk.h"
#include "sim/disk/image.h"

struct sim_change;

struct sim_file {
  /* Counts the references from directory entries, from unsynced changes to
  ** directory entries (names.c), and from open handles. */
  uint32_t owners;
  struct sim_image seen;
  struct sim_image stored;
  struct sim_change *changes;
  size_t change_count;
  size_t change_capacity;
  size_t request_start;      /* number of changes before the current request */
  bool is_resized;           /* the new size is unsynced */
  bool is_same;              /* 'seen' is known to equal 'stored' */
  uint64_t allocated;        /* bytes that count against the disk's capacity */
  /* the copy of this file; used only while the disk is being copied */
  struct sim_file *previous_equal;
};

struct sim_file *sim_file_new (void); /* with one reference */
struct sim_file *sim_file_retain (struct sim_file *file);
void sim_file_release (struct sim_file *file);
struct sim_file *sim_file_copy (const struct sim_file *file);
/* Returns a copy without the unsynced changes. */
struct sim_file *sim_file_copy_durable (const struct sim_file *file);

/* Call this before the sim_file_write calls of one write request. If several of
** these calls write to the same sector, they form a single unsynced change,
** which a crash keeps or loses as a whole. */
void sim_file_begin (struct sim_file *file);
/* Writes 'data' at 'offset'. To simulate a partly failed write, pass a 'policy'
** (disk.h): only the sectors that it keeps are written. If 'policy' is NULL,
** all sectors are written. */
void sim_file_write (struct sim_file *file, uint64_t offset,
                     const uint8_t *data, size_t size,
                     struct sim_keep_policy *policy);
void sim_file_resize (struct sim_file *file, uint64_t size);

void sim_file_sync (struct sim_file *file);
/* Simulates a failed sync. Only the changes that 'policy' keeps become
** durable. */
void sim_file_sync_failed (struct sim_file *file,
                           struct sim_keep_policy *policy);
/* Simulates a power loss. Unsynced changes are lost unless 'policy' keeps
** them. */
void sim_file_crash (struct sim_file *file, struct sim_keep_policy *policy);
uint32_t sim_file_unsynced (const struct sim_file *file);

/* Makes the contents that a process reads durable. Unlike sim_file_sync, this
** includes sectors that an earlier failed sync did not write. */
void sim_file_settle (struct sim_file *file);

uint64_t sim_file_hash (const struct sim_file *file, uint64_t hash);

#endif
