/* SPDX-License-Identifier: MIT
**
** copy_snapshot.c - copies a snapshot during recovery from a lost majority,
** from the surviving member's old directory into the new cluster's directory.
**
** The machine's state is copied unchanged. The header gets the identity of the
** new directory, the metadata gets the new cluster's first log entry, and the
** checksums are recomputed. */

#include <string.h>

#include "base/checksum.h"
#include "recover/internal.h"

static void next_block (struct recover_job *job);

/* ---- finishing the copy ------------------------------------------------ */

static void end (struct recover_job *job) {
  wal_snapshot_reader_free (&job->reader);
  session_meta_reader_free (&job->decoding);
  raft_buffer_free (&job->image);
  job->snapshot_done (job);
}

static void on_file_closed (struct wal_snapshot_reader *reader, int status,
                            const uint8_t *data, size_t size) {
  (void)status; /* closing a file that was only read cannot lose data */
  (void)data;
  (void)size;
  end (reader->owner);
}

/* Closes the snapshot file and records the result. Snapshots are tried newest
** first, and only the first error message is kept, because the newest snapshot
** matters most. */
static void close_file (struct recover_job *job, int status,
                        const struct raft_detail *detail) {
  job->snapshot_status = status;
  if (status != RAFT_OK && job->detail.text[0] == '\0') {
    job->detail = *detail;
  }
  if (job->reader.is_open) {
    job->reader.done = on_file_closed;
    wal_snapshot_close (&job->reader);
  } else {
    end (job);
  }
}

static void damaged (struct recover_job *job, int status) {
  struct raft_detail why;
  if (status == RAFT_ENOMEM) {
    (void)raft_fail (&why, status, "%s: %s", job->reader.name,
                     raft_error_text (status));
  } else {
    status = raft_fail (&why, RAFT_ECORRUPT, "%s: the part before the "
                        "machine's, at offset %d, is damaged",
                        job->reader.name, WAL_SNAPSHOT_HEAD);
  }
  close_file (job, status, &why);
}

/* ---- metadata ---------------------------------------------------------- */

static int add_image (struct recover_job *job,
                      struct session_meta_writer *writer) {
  struct wire_view data;
  int status = RAFT_OK;
  while (status == RAFT_OK && session_meta_take (writer, &data)) {
    status = raft_buffer_append (&job->image, data.data, data.size);
  }
  return status;
}

/* Encodes the snapshot's metadata for the new cluster. The metadata includes a
** copy of log entry 1, which determines the cluster id, so that copy is
** replaced. */
static int encode_meta (struct recover_job *job) {
  struct session_meta_writer writer;
  bool is_whole = false;
  int status;
  session_meta_writer_init (&writer, job->options.memory);
  raft_slice_release (&job->meta.first);
  job->meta.first = raft_slice_retain (job->first);
  if (job->options.backup != NULL) {
    recover_backup_meta (job);
  }
  status = session_meta_encode (&writer, &job->meta,
                                &job->meta.sessions);
  while (status == RAFT_OK && !is_whole) {
    status = session_meta_encode_more (&writer, &is_whole);
  }
  if (status == RAFT_OK) {
    status = add_image (job, &writer);
  }
  session_meta_writer_free (&writer);
  return status;
}

static int take_meta (struct recover_job *job, struct wire_view *data) {
  int status = session_meta_read (&job->decoding, data,
                                  job->head.identity.cluster,
                                  &job->like, &job->meta);
  job->has_meta = status == RAFT_OK && job->decoding.is_whole;
  return job->has_meta && job->wal != NULL ? encode_meta (job)
                                                 : status;
}

/* ---- copying blocks ---------------------------------------------------- */

static void on_written (struct wal_snapshot_writer *writer, int status) {
  struct recover_job *job = writer->owner;
  if (status != RAFT_OK || writer->is_ending) {
    close_file (job, status, &writer->detail);
  } else {
    next_block (job);
  }
}

static void take_block (struct recover_job *job, struct wire_view data) {
  int status = RAFT_OK;
  job->image.size = 0;
  job->checksum = raft_checksum (data.data, data.size, job->checksum);
  if (!job->has_meta) {
    status = take_meta (job, &data);
  }
  if (status == RAFT_OK && job->wal != NULL && job->has_meta) {
    status = raft_buffer_append (&job->image, data.data, data.size);
  }
  if (status != RAFT_OK) {
    damaged (job, status);
  } else if (job->image.size == 0
             || !wal_snapshot_add (&job->writer, job->image.data,
                                   job->image.size)) {
    next_block (job);
  }
}

static void on_block (struct wal_snapshot_reader *reader, int status,
                      const uint8_t *data, size_t size) {
  struct recover_job *job = reader->owner;
  if (status != RAFT_OK) {
    close_file (job, status, &reader->detail);
  } else {
    take_block (job, (struct wire_view){ data, size });
  }
}

static void next_block (struct recover_job *job) {
  if (job->block < wal_snapshot_blocks (&job->reader)) {
    job->block++;
    wal_snapshot_read (&job->reader, job->block - 1);
  } else if (!job->has_meta) {
    damaged (job, RAFT_ECORRUPT);
  } else if (job->wal != NULL) {
    wal_snapshot_end (&job->writer);
  } else {
    close_file (job, RAFT_OK, NULL);
  }
}

/* ---- starting the copy ------------------------------------------------- */

static void begin_writing (struct recover_job *job) {
  struct wal_snapshot_writer *writer = &job->writer;
  struct port_clock *clock = job->options.clock;
  wal_snapshot_writer_free (writer);
  memset (writer, 0, sizeof *writer);
  writer->fs = job->options.into;
  writer->head = job->head;
  writer->head.identity = job->identity;
  if (job->head.index != job->interim.index) {
    writer->head.log_bytes = writer->head.regular = 0;
  }
  writer->head.salt = clock->random (clock);
  writer->done = on_written;
  writer->owner = job;
  wal_snapshot_begin (writer);
}

static void on_head (struct wal_snapshot_reader *reader, int status,
                     const uint8_t *data, size_t size) {
  struct recover_job *job = reader->owner;
  (void)data;
  (void)size;
  reader->done = on_block;
  job->head = reader->head;
  job->checksum = reader->head.index;
  if (status != RAFT_OK) {
    close_file (job, status, &reader->detail);
  } else if (job->wal != NULL) {
    begin_writing (job);
  } else {
    next_block (job);
  }
}

void recover_read_snapshot (struct recover_job *job, raft_index index,
                            void (*done) (struct recover_job *job)) {
  struct wal_snapshot_reader *reader = &job->reader;
  job->snapshot_done = done;
  job->block = 0;
  job->has_meta = false;
  memset (reader, 0, sizeof *reader);
  reader->fs = job->options.from;
  reader->done = on_head;
  reader->owner = job;
  if (job->options.backup != NULL) {
    wal_snapshot_open_backup (reader, job->options.backup->name);
  } else {
    wal_snapshot_open (reader, index);
  }
}
