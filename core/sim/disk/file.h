/* SPDX-License-Identifier: MIT
**
** file.h - a file of the simulated disk.
**
**   seen     |sector|sector| 0 0 |sector|     what a process reads
**   changes  (sector, bytes) (sector, bytes)  in order, since the last sync
**   stored   |sector| 0 0  | 0 0 |sector|     what survives power loss
**
** All three share their sectors, also with copies of the disk (image.h). */

#ifndef RAFT_SIM_DISK_FILE_H
#define RAFT_SIM_DISK_FILE_H

#include "base/buffer.h"
#include "base/types.h"
#include "sim/disk/disk.h"
#include "sim/disk/image.h"

struct sim_change;

struct sim_file {
  uint32_t owners; /* references from names, name operations and handles */
  struct sim_image seen;
  struct sim_image stored;
  struct sim_change *changes;
  size_t change_count;
  size_t change_capacity;
  size_t request_start;      /* number of changes before the current request */
  bool is_resized;           /* the new size is unsynced */
  bool is_same;              /* 'seen' equals 'stored' */
  uint64_t allocated;        /* bytes that count against the disk's capacity */
  struct sim_file *previous_equal; /* its copy, while the disk is copied */
};

RAFT_HIDDEN_BEGIN

struct sim_file *sim_file_new (void); /* with one reference */
struct sim_file *sim_file_retain (struct sim_file *file);
void sim_file_release (struct sim_file *file);
struct sim_file *sim_file_copy (const struct sim_file *file);

/* Begins a request: all that it writes to one sector is one change. */
void sim_file_begin (struct sim_file *file);
/* Writes the sectors that 'policy' keeps; NULL: all. */
void sim_file_write (struct sim_file *file, uint64_t offset,
                     const uint8_t *data, size_t size,
                     struct sim_keep_policy *policy);
void sim_file_resize (struct sim_file *file, uint64_t size);

void sim_file_sync (struct sim_file *file);
/* Makes the changes durable that 'policy' keeps, and drops the others. */
void sim_file_sync_failed (struct sim_file *file,
                           struct sim_keep_policy *policy);
/* Power loss: only changes that 'policy' keeps are left. */
void sim_file_crash (struct sim_file *file, struct sim_keep_policy *policy);
uint32_t sim_file_unsynced (const struct sim_file *file);

/* Makes everything that is visible durable. */
void sim_file_settle (struct sim_file *file);

uint64_t sim_file_hash (const struct sim_file *file, uint64_t hash);

RAFT_HIDDEN_END

#endif
