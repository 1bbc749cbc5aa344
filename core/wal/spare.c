/* SPDX-License-Identifier: MIT
**
** spare.c - creates the next segment, the "spare", before it is needed.
**
** The next segment is created only once the current segment contains a durable
** batch. There is therefore at most one segment without a batch, and it is the
** last one.
**
** If there is no space for another segment, the log reports the disk as full,
** even if most of the current segment is still free. The member then refuses
** new entries, so that the remaining space is left for terms and votes. The
** same holds while there is no file descriptor for that segment. */

#include <string.h>

#include "base/panic.h"
#include "wal/internal.h"

static void on_made (struct wal_segment_create *create, int status);

static void on_closed (struct fs_request *request) {
  struct wal *wal = request->owner;
  wal->is_closing_file = false;
  if (wal->is_ending) {
    wal_maybe_close (wal);
  } else {
    wal_writer_continue (wal);
  }
}

void wal_close_segment (struct wal *wal, struct wal_segment *segment) {
  struct fs_request *request = &wal->close_request;
  raft_assert (!wal->is_closing_file && segment->number != 0);
  memset (request, 0, sizeof *request);
  request->operation = FS_CLOSE;
  request->file = segment->file;
  request->done = on_closed;
  request->owner = wal;
  segment->number = 0;
  wal->is_closing_file = true;
  wal->fs->submit (wal->fs, request);
}

/* Makes the spare the current segment, and closes the previous one. Closing is
** safe even while a read of that segment is pending, because the disk performs
** requests in order. */
void wal_spare_use (struct wal *wal) {
  uint64_t fields[1] = { wal->contents.last_index + 1 };
  raft_assert (wal->spare_is_made && wal->writing == NULL);
  raft_assert (wal->spare.number == wal->current.number + 1);
  raft_assert (wal->current.offset > WAL_SECTOR); /* it has a batch */
  wal_remover_add (wal, wal->current.size);
  wal_close_segment (wal, &wal->current);
  wal->current = wal->spare;
  wal->spare.number = 0;
  wal->spare_is_made = false;
  wal_trace (wal, RAFT_TRACE_SEGMENT, fields, 1);
}

void wal_spare_continue (struct wal *wal, uint64_t size) {
  /* Add one sector for the segment header and one for a final empty batch (a
  ** mark). */
  uint64_t needed = size + 2 * WAL_SECTOR;
  uint64_t wanted = wal_sectors (wal->options.limits.segment_bytes);
  struct wal_segment_create *create = &wal->create;
  wal->spare_lacks_memory = false;
  if (wal->is_making || wal->is_closing_file
      || wal->current.offset == WAL_SECTOR
      || (wal->spare_is_made && wal->spare.size >= needed)
      || (wal->is_full && wal_now (wal) < wal->retry_at)) {
    return;
  }
  wal->spare_lacks_memory = wal_remover_reserve (wal) != RAFT_OK;
  if (wal->spare_lacks_memory) {
    wal->retry_at = wal_now (wal) + WAL_RETRY_US;
    return;
  }
  create->head.identity = wal->identity;
  create->head.number = wal->current.number + 1;
  create->head.size = wanted > needed + WAL_SECTOR ? wanted
                                                  : needed + WAL_SECTOR;
  create->head.salt = wal->options.clock->random (wal->options.clock);
  create->slices = NULL;
  create->slice_count = 0;
  create->done = on_made;
  create->owner = wal;
  wal->is_making = true;
  wal_segment_create_start (create);
}

raft_time wal_spare_deadline (const struct wal *wal) {
  bool is_waiting = wal->state == WAL_OPEN && !wal->is_making
                    && (wal->is_full || wal->spare_lacks_memory);
  return is_waiting ? wal->retry_at : RAFT_TIME_MAX;
}

void wal_spare_postpone (struct wal *wal) {
  if (wal_spare_deadline (wal) <= wal_now (wal)) {
    wal->retry_at = wal_now (wal) + WAL_RETRY_US;
  }
}

void wal_spare_set_full (struct wal *wal, bool yes) {
  if (yes) {
    wal->retry_at = wal_now (wal) + WAL_RETRY_US;
  }
  if (wal->is_full != yes) {
    wal->is_full = yes;
    wal->status.full = yes;
    if (wal->state == WAL_OPEN) {
      wal->options.full (wal->options.owner, yes);
    }
  }
}

static void use_created (struct wal *wal) {
  const struct wal_segment_head *head = &wal->create.head;
  if (wal->spare.number != 0) { /* the old spare segment was too small */
    wal->status.bytes -= wal->spare.size;
    wal->status.segments--;
    wal_close_segment (wal, &wal->spare);
  }
  wal->spare.number = head->number;
  wal->spare.file = wal->create.file;
  wal->spare.size = head->size;
  wal->spare.salt = head->salt;
  wal->spare.offset = WAL_SECTOR;
  wal->spare_is_made = true;
  wal->status.bytes += head->size;
  wal->status.segments++;
}

static void on_made (struct wal_segment_create *create, int status) {
  struct wal *wal = create->owner;
  wal->is_making = false;
  wal->lacks_descriptor = status == RAFT_EOVERLOADED;
  if (status == RAFT_OK) {
    use_created (wal);
    if (!wal->is_delayed) {
      wal_spare_set_full (wal, false);
    }
  } else if (status == RAFT_EDISK_FULL || wal->lacks_descriptor) {
    uint64_t fields[2] = { (uint64_t)(int64_t)status, 0 };
    if (!wal->is_full) { /* trace only the first failed attempt */
      wal_trace (wal, RAFT_TRACE_DISK, fields, 2);
    }
    wal_spare_set_full (wal, true);
  } else {
    wal_fail (wal, status, wal_segment_create_step_name (create), create->name,
              0);
    return;
  }
  wal_writer_continue (wal);
}
