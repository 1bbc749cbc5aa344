/* SPDX-License-Identifier: MIT
**
** file.c - simulated files and their unsynced changes. */

#include "sim/disk/file.h"

#include "base/checksum.h"
#include "base/error.h"
#include "base/panic.h"

/* The contents of one sector after one write. */
struct sim_change {
  uint64_t sector;
  struct sim_sector *contents;
};

static bool keeps (struct sim_keep_policy *policy) {
  return policy != NULL && policy->keep (policy);
}

static void drop_changes (struct sim_file *file) {
  while (file->change_count > 0) {
    sim_sector_release (file->changes[--file->change_count].contents);
  }
  file->request_start = 0;
}

struct sim_file *sim_file_new (void) {
  struct sim_file *file
    = raft_allocate_zeroed (&raft_memory_plain, sizeof *file);
  raft_assert (file != NULL);
  file->owners = 1;
  file->is_same = true;
  return file;
}

struct sim_file *sim_file_retain (struct sim_file *file) {
  raft_assert (file->owners > 0);
  file->owners++;
  return file;
}

void sim_file_release (struct sim_file *file) {
  raft_assert (file->owners > 0);
  file->owners--;
  if (file->owners > 0) {
    return;
  }
  drop_changes (file);
  sim_image_free (&file->seen);
  sim_image_free (&file->stored);
  raft_release (&raft_memory_plain, file->changes,
                file->change_capacity * sizeof *file->changes);
  raft_release (&raft_memory_plain, file, sizeof *file);
}

static void reserve_changes (struct sim_file *file, size_t count) {
  void *changes = file->changes;
  int status = raft_reserve (&raft_memory_plain, &changes,
                             &file->change_capacity, count,
                             sizeof *file->changes);
  raft_assert (status == RAFT_OK);
  file->changes = changes;
}

struct sim_file *sim_file_copy (const struct sim_file *file) {
  struct sim_file *copy = sim_file_new ();
  sim_image_share (&copy->seen, &file->seen);
  sim_image_share (&copy->stored, &file->stored);
  reserve_changes (copy, file->change_count);
  for (size_t i = 0; i < file->change_count; i++) {
    copy->changes[i].sector = file->changes[i].sector;
    copy->changes[i].contents = sim_sector_retain (file->changes[i].contents);
  }
  copy->change_count = file->change_count;
  copy->is_resized = file->is_resized;
  copy->is_same = file->is_same;
  copy->allocated = file->allocated;
  return copy;
}

struct sim_file *sim_file_copy_durable (const struct sim_file *file) {
  struct sim_file *copy = sim_file_new ();
  sim_image_share (&copy->seen, &file->stored);
  sim_image_share (&copy->stored, &file->stored);
  copy->allocated = file->allocated;
  return copy;
}

static void extend (struct sim_file *file, uint64_t size) {
  if (size > file->seen.size) {
    sim_image_resize (&file->seen, size);
    file->is_resized = true;
    file->is_same = false;
  }
}

void sim_file_begin (struct sim_file *file) {
  file->request_start = file->change_count;
}

/* Returns the unsynced change that the current disk request makes to 'sector'.
** Adds an empty change if the request has not written that sector yet. */
static struct sim_change *change_of (struct sim_file *file,
                                     uint64_t sector) {
  struct sim_change *change;
  if (file->change_count > file->request_start) {
    change = &file->changes[file->change_count - 1];
    if (change->sector == sector) {
      return change;
    }
  }
  reserve_changes (file, file->change_count + 1);
  change = &file->changes[file->change_count];
  change->sector = sector;
  change->contents = NULL;
  file->change_count++;
  return change;
}

void sim_file_write (struct sim_file *file, uint64_t offset,
                     const uint8_t *data, size_t size,
                     struct sim_keep_policy *policy) {
  while (size > 0) {
    uint64_t sector = offset / SIM_SECTOR_BYTES;
    size_t within = (size_t)(offset % SIM_SECTOR_BYTES);
    size_t part = SIM_SECTOR_BYTES - within;
    part = part < size ? part : size;
    if (policy == NULL || policy->keep (policy)) {
      struct sim_change *change = change_of (file, sector);
      extend (file, offset + part);
      /* Release the old contents first. Otherwise sim_image_edit would see the
      ** sector as shared, and would copy it. */
      sim_sector_release (change->contents);
      change->contents
        = sim_sector_retain (sim_image_edit (&file->seen, sector));
      raft_copy_bytes (change->contents->bytes + within, data, part);
      file->is_same = false;
    }
    data += part;
    offset += part;
    size -= part;
  }
}

void sim_file_resize (struct sim_file *file, uint64_t size) {
  if (size != file->seen.size) {
    sim_image_resize (&file->seen, size);
    file->is_resized = true;
    file->is_same = false;
  }
}

static void apply_change (struct sim_file *file, size_t number) {
  const struct sim_change *change = &file->changes[number];
  sim_image_put (&file->stored, change->sector, change->contents);
}

/* Ends a sync. 'keeps_size' says whether the file's new size becomes durable.
** If not, the durable file stays at its old size, so data written beyond that
** size is lost. */
static void finish_sync (struct sim_file *file, bool keeps_size) {
  sim_image_resize (&file->stored,
                    keeps_size ? file->seen.size : file->stored.size);
  drop_changes (file);
  file->is_resized = false;
}

void sim_file_sync (struct sim_file *file) {
  for (size_t i = 0; i < file->change_count; i++) {
    apply_change (file, i);
  }
  finish_sync (file, file->is_resized);
}

void sim_file_sync_failed (struct sim_file *file,
                           struct sim_keep_policy *policy) {
  bool keeps_size = file->is_resized && keeps (policy);
  for (size_t i = 0; i < file->change_count; i++) {
    if (keeps (policy)) {
      apply_change (file, i);
    }
  }
  finish_sync (file, keeps_size);
}

void sim_file_crash (struct sim_file *file, struct sim_keep_policy *policy) {
  if (!file->is_same) {
    sim_file_sync_failed (file, policy);
    sim_image_share (&file->seen, &file->stored);
    file->is_same = true;
  }
}

uint32_t sim_file_unsynced (const struct sim_file *file) {
  return (uint32_t)file->change_count + (file->is_resized ? 1u : 0u);
}

void sim_file_settle (struct sim_file *file) {
  sim_image_share (&file->stored, &file->seen);
  drop_changes (file);
  file->is_resized = false;
  file->is_same = true;
}

uint64_t sim_file_hash (const struct sim_file *file, uint64_t hash) {
  hash = sim_image_hash (&file->seen, hash);
  hash = sim_image_hash (&file->stored, hash);
  hash = raft_mix (hash ^ file->change_count ^ (file->is_resized ? 1u << 31
                                                                 : 0u));
  for (size_t i = 0; i < file->change_count; i++) {
    hash = raft_mix (hash ^ file->changes[i].sector);
    hash = raft_checksum (file->changes[i].contents->bytes, SIM_SECTOR_BYTES,
                          hash);
  }
  return hash;
}
