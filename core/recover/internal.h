/* SPDX-License-Identifier: MIT
**
** internal.h - the state of one recovery, which reads a surviving member's
** directory (the old directory) and creates the directory of a new cluster from
** it (recover.h).
**
** read_directory.c reads the old directory, and copy_snapshot.c copies its
** snapshot. recover.c creates the new directory, and write_log.c fills it.
**
**   lock, list ─► segments ─► snapshots, newest first ─► looked
**                                                          │ 'into' given
**   done ◄─ unmarked ◄─ closed ◄─ last entry ◄─ snapshot ◄─ marked, created
**
** The upper row reads the old directory, and ends in recover_looked. The lower
** row runs only if options.into names a new directory. That directory is
** "marked" as unfinished by an extra file until the snapshot and all entries
** are copied and its log is closed.
**
** Rule: at most one request to the old directory is pending at a time. An error
**       that occurs in the meantime is recorded, and handled when that request
**       completes. */

#ifndef RAFT_RECOVER_INTERNAL_H
#define RAFT_RECOVER_INTERNAL_H

#include "recover/recover.h"
#include "session/contents.h"
#include "wal/recovery/survey.h"
#include "wal/snapshot/format.h"

struct recover_job {
  struct replica_recover_options options;
  struct replica_survivor survivor;
  int status;                 /* the first error */
  struct raft_detail detail;
  /* The old directory: */
  struct wal_survey survey;
  struct raft_buffer names;   /* its file names; allocated with malloc */
  struct raft_buffer bytes;   /* the last segment read; allocated with malloc */
  struct wal_bytes view;      /* a view of 'bytes' */
  uint64_t number;            /* number of that segment; 0: none */
  uint64_t last;              /* number of the last segment */
  char name[WAL_NAME_BYTES];
  struct fs_request request;
  void (*is_read) (struct recover_job *job);
  raft_index listed[WAL_SNAPSHOTS_LISTED]; /* snapshot indexes, ascending */
  uint32_t listed_count;
  /* The snapshot of the old directory: */
  /* The snapshot that the new log follows; its index is 0 if there is none. */
  struct wal_snapshot_head head;
  /* A later, interim snapshot that is copied as well; index 0: none. */
  struct wal_snapshot_head interim;
  struct wal_snapshot_reader reader;
  uint64_t block;             /* the next block to read */
  /* An empty table of client sessions. The decoder of the snapshot's metadata
  ** takes the session limits from it. */
  struct session_table like;
  struct session_meta_reader decoding;
  struct session_meta meta;
  bool has_meta;
  uint64_t checksum;          /* checksum of the blocks read so far */
  int snapshot_status;
  void (*snapshot_done) (struct recover_job *job);
  /* The new directory: */
  struct wire_configuration value;
  struct wal_identity identity;
  struct raft_slice first;    /* log entry 1 of the new cluster */
  struct wal *wal;            /* NULL: not open */
  struct wal_snapshot_writer writer;
  struct raft_buffer image;   /* bytes of the snapshot being written */
  raft_index next;            /* the next entry to copy */
  uint64_t ticket;            /* sequence number of the last log write */
  uint64_t durable;
  uint64_t waiting_bytes;     /* bytes written that may not be durable yet */
  bool is_waiting;            /* waits for writes to become durable */
  bool is_complete;           /* the last entry is written */
};

/* ---- recover.c --------------------------------------------------------- */

/* Records an error, unless an earlier error is already recorded. */
void recover_fail (struct recover_job *job, int status,
                   const struct raft_detail *detail);
/* Like recover_fail, with the standard text of the error code. */
void recover_fail_plainly (struct recover_job *job, int status);
/* Called when reading the old directory has finished. If reading failed,
** job->status holds the error. */
void recover_looked (struct recover_job *job);
/* Ends the recovery and reports its result to the callback options.done. */
void recover_end (struct recover_job *job);

/* ---- read_directory.c ---------------------------------------------------- */

/* Reads the old directory, then calls recover_looked. */
void recover_look (struct recover_job *job);
/* Reads a whole segment of the old directory, then calls 'is_read'. On failure,
** job->status holds the error. */
void recover_read_segment (struct recover_job *job, uint64_t number,
                           void (*is_read) (struct recover_job *job));

/* ---- read_backup.c ------------------------------------------------------- */

/* Reads and checks the backup file, then calls recover_looked. */
void recover_look_at_backup (struct recover_job *job);
/* Sets job->value to the configuration of the restored cluster. */
void recover_backup_configuration (struct recover_job *job);
/* Adapts the backup's metadata, job->meta, to the restored cluster: replaces
** the configuration and closes all client sessions. */
void recover_backup_meta (struct recover_job *job);

/* ---- copy_snapshot.c ------------------------------------------------ */

/* Reads all blocks of the backup file (options.backup) if there is one, and
** otherwise of the snapshot at log index 'index'. If the new log is open
** (job->wal), also writes the blocks into the new directory. Calls 'done' at
** the end. On success, job->head and job->meta describe the snapshot. On
** failure, job->snapshot_status and job->detail describe the error. */
void recover_read_snapshot (struct recover_job *job, raft_index index,
                            void (*done) (struct recover_job *job));

/* ---- write_log.c ----------------------------------------------------- */

/* Fills in the options for the log of the new directory. */
void recover_log_options (struct recover_job *job, struct wal_options *options);
/* Opens the log of the new directory, copies the snapshot and then the entries
** into that directory, and finally calls recover_end. */
void recover_open_log (struct recover_job *job);

#endif
