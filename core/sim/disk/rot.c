/* SPDX-License-Identifier: MIT
**
** rot.c - damaging a file of a member that is not running.
**
** A file is damaged only if the disk has no unsynced changes. Otherwise a later
** crash could discard the last batch of the log. The damaged batch might then
** be the last one, and recovery would mistake the damage for an interrupted
** write.
**
** This file damages a segment of the log only in ways that recovery can
** distinguish from the effects of a crash. Bits are flipped only before the
** last durable batch, because that batch proves that all earlier data was
** written completely. Truncation is always detectable, because the header of a
** segment states its size. A segment is removed only if a later segment exists.
** The first segment is removed only if there are at least four segments. The
** last two may be empty, so this leaves at least one that contains a batch. A
** member can detect all such damage and must refuse to start
** (faults/loss_limit.h), unless a snapshot has made the damaged segment
** unnecessary.
**
** Files other than segments may be damaged at any position. If a snapshot file
** is damaged but not removed, the member must start and fetch a snapshot from
** other members. Damage to a temporary file is harmless, because the member
** creates such a file anew. */

#include <string.h>

#include "base/bytes.h"
#include "sim/member/member.h"
#include "sim/trace/trace.h"
#include "wal/record.h"
#include "wal/snapshot/format.h"

/* if there are more files, only the first ones by name can be damaged */
#define FILES_MAX 64

struct files {
  const char *names[FILES_MAX]; /* segments first, oldest first */
  size_t count;
  size_t segments;
  /* These two include the files beyond FILES_MAX. */
  size_t all_segments;
  bool has_snapshot;
};

static void add_file (struct files *files, const char *name) {
  if (files->count < FILES_MAX) {
    files->names[files->count] = name;
    files->count++;
  }
}

static void list_files (const struct raft_buffer *names,
                        struct files *files) {
  const char *first = (const char *)names->data;
  const char *end = names->size == 0 ? first : first + names->size;
  memset (files, 0, sizeof *files);
  for (const char *name = first; name < end; name += strlen (name) + 1) {
    if (wal_segment_number (name) != 0) {
      add_file (files, name);
      files->all_segments++;
    } else if (strncmp (name, WAL_SNAPSHOT_PREFIX,
                        sizeof WAL_SNAPSHOT_PREFIX - 1) == 0) {
      files->has_snapshot = true;
    }
  }
  files->segments = files->count;
  for (const char *name = first; name < end; name += strlen (name) + 1) {
    /* WAL_NAME_MOVED may be needed or not, so its damage has no verdict. */
    if (wal_segment_number (name) == 0 && strcmp (name, WAL_NAME_MOVED) != 0) {
      add_file (files, name);
    }
  }
}

/* Returns the offset of the last batch in a segment, or 0 if there is none. */
static uint64_t last_batch (const struct raft_buffer *bytes) {
  uint64_t last = 0;
  for (size_t at = WAL_SECTOR; at + WAL_SECTOR <= bytes->size;
       at += WAL_SECTOR) {
    if (raft_load_u32 (bytes->data + at) == WAL_BATCH_MAGIC) {
      last = at;
    }
  }
  return last;
}

static bool flip (struct sim_disk *disk, const char *name, uint64_t bit) {
  return sim_disk_flip (disk, name, bit / 8, (unsigned)(bit % 8)) == RAFT_OK;
}

static size_t content_of (const uint8_t *batch) {
  uint32_t records = raft_load_u32 (batch + 32);
  size_t size = WAL_BATCH_HEAD + (size_t)records * WAL_RECORD_HEAD;
  for (uint32_t i = 0; i < records; i++) {
    size += raft_load_u32 (batch + WAL_BATCH_HEAD + i * WAL_RECORD_HEAD + 4);
  }
  return size;
}

/* Returns the position of the bit to flip in a segment. This is 'place', unless
** 'place' is in the padding after a batch, where damage has no effect. In that
** case the result is a position in the batch itself. */
static uint64_t place_in (const struct raft_buffer *bytes, uint64_t place) {
  size_t batch = WAL_SECTOR;
  size_t content;
  if (place / 8 < WAL_SECTOR) {
    return place;
  }
  while (place / 8 >= batch + raft_load_u32 (bytes->data + batch + 4)) {
    batch += raft_load_u32 (bytes->data + batch + 4);
    raft_assert (raft_load_u32 (bytes->data + batch) == WAL_BATCH_MAGIC);
  }
  content = content_of (bytes->data + batch);
  return batch * 8 + (place - batch * 8) % (content * 8);
}

/* Removes or truncates a segment, or flips one of its bits. A bit is never
** flipped in the last batch, because recovery could not tell that from a write
** that a crash interrupted. Returns whether the segment was damaged. */
static bool damage_segment (struct sim_disk *disk, const struct files *files,
                            size_t which, const struct raft_buffer *bytes,
                            const struct sim_action *action) {
  const char *name = files->names[which];
  uint64_t proof = last_batch (bytes);
  if (action->how == SIM_ROT_GONE && which + 1 < files->segments
      && (which > 0 || files->segments > 3)) {
    return sim_disk_remove (disk, name) == RAFT_OK;
  }
  if (action->how == SIM_ROT_SHORT) {
    return sim_disk_truncate (disk, name, action->more % bytes->size)
           == RAFT_OK;
  }
  return proof > WAL_SECTOR
         && flip (disk, name, place_in (bytes, action->more % (proof * 8)));
}

static bool damage_other (struct sim_disk *disk, const char *name,
                          const struct raft_buffer *bytes,
                          const struct sim_action *action) {
  if (action->how == SIM_ROT_GONE) {
    return sim_disk_remove (disk, name) == RAFT_OK;
  }
  if (action->how == SIM_ROT_SHORT && bytes->size > 0) {
    return sim_disk_truncate (disk, name, action->more % bytes->size)
           == RAFT_OK;
  }
  return bytes->size > 0
         && flip (disk, name, action->more % (bytes->size * 8));
}

/* Returns whether a snapshot may have made segment 'which' unnecessary. This
** function assumes so if any snapshot file exists. The last segment is always
** necessary, because it also stores the term and vote. */
static bool is_covered (const struct files *files, size_t which) {
  return files->has_snapshot && which + 1 < files->all_segments;
}

static bool damage (struct sim_member *member, const struct files *files,
                    struct raft_buffer *bytes,
                    const struct sim_action *action) {
  struct sim_disk *disk = member->storage.disk;
  uint64_t which = action->value % files->count;
  const char *name = files->names[which];
  bool is_done;
  if (sim_disk_contents (disk, name, true, bytes) != RAFT_OK) {
    return false;
  }
  if (which < files->segments) {
    is_done = bytes->size > 0 && last_batch (bytes) != 0
              && damage_segment (disk, files, which, bytes, action);
    member->must_halt = is_done && !is_covered (files, which);
    member->must_start = false;
  } else {
    is_done = damage_other (disk, name, bytes, action);
    member->must_start = action->how != SIM_ROT_GONE
                         && member->sim->options.members > 1;
  }
  if (is_done) {
    memcpy (member->damaged_file, name, strlen (name) + 1);
  }
  return is_done;
}

/* Returns false for the lock file and for the temporary files in which a new
** segment or snapshot is written. Damage to them is harmless, because a
** starting member does not use their contents. */
static bool is_needed (const char *name) {
  return strcmp (name, WAL_NAME_NEW) != 0
         && strcmp (name, WAL_NAME_LOCK) != 0
         && strcmp (name, WAL_SNAPSHOT_NEW) != 0;
}

bool sim_member_rot (struct sim_member *member,
                     const struct sim_action *action) {
  struct files files;
  struct raft_buffer names;
  struct raft_buffer bytes;
  raft_buffer_init (&names, &raft_memory_plain);
  raft_buffer_init (&bytes, &raft_memory_plain);
  if (sim_disk_names (member->storage.disk, true, &names) != RAFT_OK) {
    names.size = 0;
  }
  list_files (&names, &files);
  if (!member->is_damaged && files.count > 0
      && sim_disk_is_synced (member->storage.disk)
      && damage (member, &files, &bytes, action)) {
    member->is_damaged = is_needed (member->damaged_file);
    member->sim->counters.rots++;
    sim_trace_event (member->sim, RAFT_TRACE_SIM_ROT, member->id);
  }
  raft_buffer_free (&names);
  raft_buffer_free (&bytes);
  return member->is_damaged;
}
