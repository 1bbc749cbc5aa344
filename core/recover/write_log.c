/* SPDX-License-Identifier: MIT
**
** write_log.c - writes the log of the directory that a recovery creates
** (recover.h). That log holds the entries of the surviving member's old log,
** and a last entry with the new configuration.
**
** Rule: only a few batches are queued for the disk at a time, and the old log
**       is read one segment at a time. So the whole log is never in memory at
**       once. */

#include <string.h>

#include "base/checksum.h"
#include "base/panic.h"
#include "recover/internal.h"
#include "wal/walk.h"
#include "wire/entry.h"

#define RECOVER_BATCHES 4 /* full batches that may wait for the disk */

static void carry (struct recover_job *job);

/* ---- closing ----------------------------------------------------------- */

static void submit_last (struct recover_job *job, enum fs_operation operation,
                         void (*done) (struct fs_request *request)) {
  struct fs_request *request = &job->request;
  memset (request, 0, sizeof *request);
  request->operation = operation;
  request->name = WAL_NAME_UNFINISHED;
  request->done = done;
  request->owner = job;
  job->options.into->submit (job->options.into, request);
}

static void on_unmarked (struct fs_request *request) {
  struct recover_job *job = request->owner;
  if (request->status != RAFT_OK) {
    recover_fail_plainly (job, request->status);
  }
  recover_end (job);
}

static void on_mark_removed (struct fs_request *request) {
  if (request->status == RAFT_OK) {
    submit_last (request->owner, FS_SYNC_DIRECTORY, on_unmarked);
  } else {
    on_unmarked (request);
  }
}

/* The log and the snapshot are now durable, including their file names. Only
** now is it safe to remove the file that marks the directory as unfinished. */
static void on_wal_closed (void *owner) {
  struct recover_job *job = owner;
  if (job->status == RAFT_OK) {
    raft_assert (job->is_complete);
    raft_assert (job->durable == job->ticket);
    submit_last (job, FS_REMOVE, on_mark_removed);
  } else {
    recover_end (job);
  }
}

static void close_log (struct recover_job *job) {
  job->is_waiting = false;
  wal_close (job->wal, on_wal_closed);
}

/* ---- writing to the new log -------------------------------------------- */

static void on_durable (void *owner, uint64_t ticket) {
  struct recover_job *job = owner;
  job->durable = ticket;
  if (ticket == job->ticket) {
    job->waiting_bytes = 0;
  }
  if (job->is_waiting && job->waiting_bytes == 0) {
    job->is_waiting = false;
    carry (job);
  }
}

static void on_failed (void *owner, int status,
                       const struct raft_detail *detail) {
  struct recover_job *job = owner;
  recover_fail (job, status, detail);
  if (job->is_waiting) {
    close_log (job);
  }
}

static void on_full (void *owner, bool yes) {
  struct recover_job *job = owner;
  if (yes) {
    recover_fail_plainly (job, RAFT_EDISK_FULL);
    if (job->is_waiting) {
      close_log (job);
    }
  }
}

static int persist (struct recover_job *job, struct wal_write *write,
                    uint64_t bytes) {
  int status;
  write->ticket = job->ticket + 1;
  status = wal_persist (job->wal, write);
  if (status == RAFT_OK) {
    job->ticket++;
    job->waiting_bytes += bytes;
  }
  return status;
}

/* ---- entries ----------------------------------------------------------- */

/* Fills 'entries' with the log entries from job->next up to 'end'
** (exclusive). They come from the batch at offset 'at' of the old segment in
** job->bytes, and point into that buffer. If the log was truncated within
** the batch, an index occurs twice, and the later record wins. Returns false if
** an entry is missing. */
static bool note_entries (const struct recover_job *job, uint64_t at,
                          raft_index end, struct raft_slice *entries) {
  const uint8_t *data = job->bytes.data + at;
  struct wal_batch_head head;
  struct wal_walk walk;
  raft_index noted = job->next;
  if (!wal_survey_batch (&job->view, at, &head)) {
    return false;
  }
  wal_walk_begin (&walk, &head, data);
  while (wal_walk_next (&walk)) {
    struct wal_record record = walk.record;
    if (record.kind == WAL_ENTRY && record.a >= job->next
        && record.a < end && record.a <= noted) {
      entries[record.a - job->next]
        = raft_slice_borrowed (walk.body, record.size);
      noted = record.a + 1 > noted ? record.a + 1 : noted;
    }
  }
  return noted == end;
}

/* Writes 'entries' to the new log, and sets *bytes to their total size. Copies
** them first, because the new log needs them until they are durable, and the
** buffer of the old segment may be reused before then. */
static int copy_entries (struct recover_job *job, struct wal_write *write,
                         struct raft_slice *entries, uint64_t *bytes) {
  struct raft_block *block;
  size_t at = 0;
  int status;
  *bytes = 0;
  for (uint32_t i = 0; i < write->count; i++) {
    *bytes += entries[i].size;
  }
  block = raft_block_new (job->options.memory, (size_t)*bytes);
  if (block == NULL) {
    return RAFT_ENOMEM;
  }
  for (uint32_t i = 0; i < write->count; i++) {
    size_t size = entries[i].size;
    memcpy (block->bytes + at, entries[i].data, size);
    entries[i] = raft_slice_of (block, at, size);
    at += size;
  }
  status = persist (job, write, *bytes);
  raft_block_release (block);
  return status;
}

static int carry_batch (struct recover_job *job, const struct wal_place *place,
                        raft_index end) {
  uint32_t count = (uint32_t)(end - job->next);
  struct raft_memory *memory = job->options.memory;
  struct raft_slice *entries
    = raft_allocate (memory, count * sizeof *entries);
  struct wal_write write;
  struct raft_detail why;
  uint64_t bytes;
  int status = RAFT_ENOMEM;
  memset (&write, 0, sizeof write);
  write.term = job->survivor.term;
  write.first = job->next;
  write.entries = entries;
  write.count = count;
  if (entries == NULL) {
    return RAFT_ENOMEM;
  }
  if (note_entries (job, place->offset, end, entries)) {
    status = copy_entries (job, &write, entries, &bytes);
  } else {
    status = raft_fail (&why, RAFT_ECORRUPT, "%s: expected other entries in "
                        "the batch at offset %llu", job->name,
                        (unsigned long long)place->offset);
    recover_fail (job, status, &why);
  }
  raft_release (memory, entries, count * sizeof *entries);
  return status;
}

/* ---- writing the last entry of the new log ----------------------------- */

static void complete_survivor (struct recover_job *job,
                               const struct wire_entry *entry) {
  struct replica_survivor *survivor = &job->survivor;
  survivor->identity = job->identity;
  survivor->term = survivor->last_term = entry->term;
  survivor->last_index = survivor->configuration_index = entry->index;
  survivor->last_time = entry->time;
  survivor->configuration = job->value;
}

/* Appends the new configuration as the last entry, in the term after the
** surviving member's current term. */
static int write_last (struct recover_job *job) {
  struct port_clock *clock = job->options.clock;
  struct raft_slice bytes;
  struct wire_entry entry;
  struct wal_write write;
  struct raft_block *block;
  int status = RAFT_ENOMEM;
  memset (&entry, 0, sizeof entry);
  memset (&write, 0, sizeof write);
  entry.term = job->survivor.term + 1;
  entry.index = job->survivor.last_index + 1;
  entry.time = job->survivor.last_time + 1;
  entry.random = job->options.backup != NULL ? 0 : clock->random (clock);
  block = wire_configuration_entry (job->options.memory, &entry,
                                    &job->value);
  if (block != NULL) {
    bytes = raft_slice_of (block, 0, block->size);
    write.term = entry.term;
    write.vote = job->identity.member;
    write.first = entry.index;
    write.entries = &bytes;
    write.count = 1;
    status = persist (job, &write, bytes.size);
  }
  if (status == RAFT_OK) {
    complete_survivor (job, &entry);
    job->is_complete = true;
  }
  raft_block_release (block);
  return status;
}

/* ---- the copy loop ----------------------------------------------------- */

static void wait_for_disk (struct recover_job *job) {
  if (job->durable == job->ticket) {
    close_log (job);
  } else {
    job->is_waiting = true;
  }
}

static void on_segment (struct recover_job *job) {
  struct wal_segment_head head;
  struct raft_detail why;
  int status = job->status;
  if (status == RAFT_OK) {
    status = wal_segment_head_decode (job->bytes.data, job->bytes.size,
                                      job->name, &head, &why);
    job->view.data = job->bytes.data;
    job->view.size = job->bytes.size;
    job->view.salt = head.salt;
    if (status != RAFT_OK) {
      recover_fail (job, status, &why);
    }
  }
  carry (job);
}

/* Copies entries from the old log to the new log. Pauses when the next segment
** has to be read, or when too many written bytes are not durable yet. */
static void carry (struct recover_job *job) {
  const struct wal_contents *log = &job->survey.contents;
  raft_index last = job->survivor.last_index;
  uint64_t room = RECOVER_BATCHES * job->options.limits.batch_bytes;
  int status = job->status;
  while (status == RAFT_OK && !job->is_complete && job->next <= last
         && job->waiting_bytes < room) {
    raft_index end;
    const struct wal_place *place
      = wal_contents_find (log, job->next, &end);
    if (place->segment != job->number) {
      recover_read_segment (job, place->segment, on_segment);
      return;
    }
    status = carry_batch (job, place, end);
    job->next = end;
  }
  if (status == RAFT_OK && !job->is_complete && job->next > last) {
    status = write_last (job);
  }
  if (status != RAFT_OK) {
    recover_fail_plainly (job, status);
    close_log (job);
  } else {
    wait_for_disk (job);
  }
}

/* ---- starting the new log ---------------------------------------------- */

static void begin_log (struct recover_job *job) {
  struct wal_write write;
  int status = job->status;
  job->number = 0;
  job->next = 2;
  if (status == RAFT_OK && job->head.index > 0) {
    memset (&write, 0, sizeof write);
    write.term = job->survivor.term;
    write.first = job->head.index + 1;
    write.is_reset = true;
    write.reset_term = job->head.term;
    job->next = write.first;
    status = persist (job, &write, 0);
  }
  if (status != RAFT_OK) {
    recover_fail_plainly (job, status);
  }
  carry (job);
}

static void on_snapshot (struct recover_job *job) {
  if (job->snapshot_status != RAFT_OK) {
    recover_fail (job, job->snapshot_status, &job->detail);
  } else if (job->options.backup != NULL
             && job->checksum != job->survivor.checksum) {
    struct raft_detail why = { "the backup was replaced while it was read" };
    recover_fail (job, RAFT_ECONFLICT, &why);
  }
  begin_log (job);
}

static void copy_regular (struct recover_job *job) {
  if (job->status == RAFT_OK && job->head.index > 0) {
    recover_read_snapshot (job, job->head.index, on_snapshot);
  } else {
    begin_log (job);
  }
}

static void on_interim (struct recover_job *job) {
  if (job->snapshot_status != RAFT_OK) {
    recover_fail (job, job->snapshot_status, &job->detail);
  }
  session_meta_free (&job->meta);
  job->head.index = job->interim.regular;
  copy_regular (job);
}

static void on_opened (void *owner, int status,
                       const struct wal_recovered *recovered,
                       const struct raft_detail *detail) {
  struct recover_job *job = owner;
  (void)recovered;
  if (status != RAFT_OK) {
    recover_fail (job, status, detail);
    recover_end (job);
  } else if (job->interim.index > 0) {
    recover_read_snapshot (job, job->interim.index, on_interim);
  } else {
    copy_regular (job);
  }
}

void recover_log_options (struct recover_job *job,
                          struct wal_options *options) {
  memset (options, 0, sizeof *options);
  options->memory = job->options.memory;
  options->fs = job->options.into;
  options->clock = job->options.clock;
  options->is_unfinished = true;
  options->limits = job->options.limits;
  options->member = job->identity.member;
  options->owner = job;
  options->opened = on_opened;
  options->durable = on_durable;
  options->failed = on_failed;
  options->full = on_full;
}

void recover_open_log (struct recover_job *job) {
  struct wal_options options;
  recover_log_options (job, &options);
  if (wal_open (&job->wal, &options) != RAFT_OK) {
    recover_fail_plainly (job, RAFT_ENOMEM);
    recover_end (job);
  }
}
