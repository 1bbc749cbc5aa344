/* SPDX-License-Identifier: MIT
**
** internal.h - the state of an open log, shared by the files of this directory.
**
** recovery.c creates the state from the files on disk, writer.c adds batches,
** spare.c prepares the next segment, remover.c removes old segments, and
** reader.c reads old entries.
**
**   persist ──► queue: |batch|batch|  ──► writing ──► current segment
**                                                      spare segment (empty)
**
** Invariant: at most one batch is being written. current.offset is the location
**            of the next batch. While no batch is being written, everything
**            before that location is durable. */

#ifndef RAFT_WAL_INTERNAL_H
#define RAFT_WAL_INTERNAL_H

#include "wal/batch.h"
#include "wal/segment_create.h"
#include "wal/record.h"
#include "wal/recovery/contents.h"
#include "wal/wal.h"

/* After this time without writes, an empty batch (a mark) is written. The mark
** shows recovery that the preceding batch was synced, so damage to that batch
** is not mistaken for an interrupted write. */
#define WAL_IDLE_US (100 * RAFT_MILLISECOND)
/* When a peer reports that it has synced more of its log, this log stores the
** report with its next batch. If there is no batch within this time, the report
** gets a batch of its own. */
#define WAL_NOTE_US RAFT_SECOND
/* Maximum number of PEER_START and PEER_BATCH records, which store those
** reports, in an otherwise empty batch. A peer needs at most one record of each
** kind. */
#define WAL_MARK_NOTES (2 * 3 * RAFT_MEMBERS_MAX)
/* Maximum length of the directory's path in error messages, in bytes. */
#define WAL_PLACE_SHOWN 100
/* Time until the next attempt to allocate space on a full disk. */
#define WAL_RETRY_US RAFT_SECOND
/* When the disk is full, one eighth of the current segment is reserved for
** terms and votes. */
#define WAL_RESERVE_PART 8
/* When the disk is full and at most this many bytes are free in the current
** segment, an idle log writes no marks (empty batches), so that the space
** remains for new terms and votes. */
#define WAL_VOTES_ONLY_BYTES (64 * WAL_SECTOR)

enum wal_state {
  WAL_OPENING,
  WAL_OPEN,
  WAL_CLOSING, /* writing the remaining batches */
  WAL_FAILED,
  WAL_CLOSED
};

struct wal_segment {
  uint64_t number; /* 0: none */
  int64_t file;
  uint64_t size;
  uint64_t salt;
  /* Offset of the next batch; at first WAL_SECTOR, after the segment's head. */
  uint64_t offset;
};

struct wal_reader {
  struct wal_load *first;   /* the read request being served */
  struct wal_load *last;
  raft_index next;          /* next entry to read for that request */
  uint64_t bytes_loaded;
  struct wal_place reading; /* the batch being read */
  raft_index reading_end;
  uint64_t salt;            /* salt of that batch's segment */
  /* The old (not current) segment that the reader used last. Its file stays
  ** open for the next read. Its number is 0 if there is none. */
  struct wal_segment opened;
  bool has_head;             /* the header of 'opened' has been read */
  bool is_busy;
  char name[WAL_NAME_BYTES]; /* name of the segment being opened */
  /* Receives the data of disk reads. The runtime fills it, so its allocator is
  ** raft_memory_plain. */
  struct raft_buffer bytes;
  /* The segment that 'bytes' was read from; 0: none. */
  uint64_t bytes_segment;
  uint64_t bytes_offset;     /* the offset of 'bytes' in that segment */
  /* Whether the request being served begins where the previous request ended.
  ** If so, the reader reads ahead. */
  bool is_sequential;
  struct fs_request request;
};

struct wal_recovery;

struct wal {
  struct wal_options options;
  struct raft_memory *memory;
  struct port_fs *fs;
  enum wal_state state;
  struct wal_identity identity;

  struct wal_segment current;
  struct wal_segment spare;
  bool spare_is_made;   /* the next segment file is ready for use */
  uint64_t next_number; /* number of the next batch */
  bool is_marked;       /* the last batch is empty (a mark, see record.h) */
  raft_time quiet_since;
  /* The batch number that wal_position reports; 0: none yet. */
  uint64_t newest_batch;
  /* Arrival time of the oldest position that a peer has reported (wal_note) and
  ** that this log has not written yet. */
  raft_time noted_since;

  struct wal_batch *queue;  /* oldest first */
  struct wal_batch *queue_last;
  struct wal_batch *writing;
  /* The log's last index without the batch being written ('writing').
  ** 'contents' already reflects that batch. */
  raft_index last_before;
  /* The batch 'writing' did not fit on the disk, and is written again at
  ** 'retry_at'. */
  bool is_delayed;
  bool is_repeating;        /* that repeated write is in progress */
  struct wal_batch *unused; /* kept for reuse */
  /* The batch that is reused for every mark, and for a vote that is written
  ** ahead of the queue on a full disk. */
  struct wal_batch *mark;
  raft_index queued_last;   /* last index after all queued batches */
  /* Memory in 'contents' reserved for queued batches. */
  struct wal_reservation reserved;
  /* The sequence number (wal_write.ticket) to pass to the callback 'voted' when
  ** the current write is durable, or 0. */
  uint64_t voted;
  raft_time sync_started;

  /* Creating the spare segment ran out of memory, and is retried at
  ** 'retry_at'. */
  bool spare_lacks_memory;
  bool is_making;
  bool is_full;
  bool lacks_descriptor; /* that is why there is no spare segment */
  raft_time retry_at;

  uint64_t oldest;       /* number of the oldest segment */
  uint64_t *older_bytes; /* sizes of the segments before the current one */
  size_t older_count;
  size_t older_capacity;
  raft_index compact_to; /* a snapshot covers entries up to here */
  uint64_t sealed;       /* the last segment that wal_seal has ended */
  bool is_removing;
  char remove_name[WAL_NAME_BYTES];

  struct wal_recovery *recovery;

  void (*closed) (void *owner);
  bool is_closing;      /* wal_close was called */
  bool is_closing_file; /* close_request is pending */
  bool is_ending;       /* the files are being closed */

  /* Large fields come last, so that the others share few cache lines. */
  struct wal_contents contents;
  struct fs_request write_request;
  struct fs_request sync_request;
  struct fs_request close_request;
  struct wal_segment_create create;
  struct fs_request remove_request;
  struct wal_reader reader;
  struct raft_detail detail;
  struct wal_status status;
};

/* ---- wal.c ------------------------------------------------------------- */

raft_time wal_now (const struct wal *wal);
void wal_trace (const struct wal *wal, enum raft_trace_kind kind,
                const uint64_t *fields, size_t count);
/* Sets 'detail' to the error message "DIRECTORY: TEXT". 'text' may point into
** 'detail'. */
void wal_format_error (const struct wal *wal, int status, const char *text,
                       struct raft_detail *detail);
/* Marks the log as failed after a disk error, and calls the owner's 'failed'
** callback, which may free the log. 'what' is the failed operation and 'name'
** the file. */
void wal_fail (struct wal *wal, int status, const char *what,
               const char *name, uint64_t offset);
/* If wal_close was called and no operation is pending, performs the next step
** of closing the log. */
void wal_maybe_close (struct wal *wal);

/* ---- writer.c ---------------------------------------------------------- */

/* Starts whatever work is not blocked: writing the next batch, creating the
** spare segment, removing old segments, or closing the log. */
void wal_writer_continue (struct wal *wal);
/* Returns whether closing the log must wait for the writer. It must if a write
** is in progress, or if the writer can still write a queued batch or the final
** empty batch (a mark). */
bool wal_writer_has_work (const struct wal *wal);
void wal_writer_free (struct wal *wal);

/* Queues a START record, which stores the random id of this process.
** Errors: RAFT_ENOMEM. */
int wal_writer_start (struct wal *wal);

/* ---- position.c -------------------------------------------------------- */

/* Returns whether a peer has reported a newer synced batch than this log has
** stored for that peer. */
bool wal_has_notes (const struct wal *wal);

/* ---- spare.c ----------------------------------------------------------- */

/* Starts to create the spare (next) segment, unless one with space for a batch
** of 'size' bytes already exists. */
void wal_spare_continue (struct wal *wal, uint64_t size);
/* Returns the time of the next attempt to get space or memory, if any. */
raft_time wal_spare_deadline (const struct wal *wal);
/* Postpones an attempt that is due but could not begin, for example because the
** last one still waits for its sync. Otherwise the owner's timer would spin. */
void wal_spare_postpone (struct wal *wal);
/* Records whether the disk is full, and tells the log's owner if that has
** changed. If the disk is full, sets 'retry_at' to the time of the next attempt
** to get space. */
void wal_spare_set_full (struct wal *wal, bool yes);
/* Continues the log in the segment that was created in advance. */
void wal_spare_use (struct wal *wal);
/* Closes the file of a segment and sets its number to 0. */
void wal_close_segment (struct wal *wal, struct wal_segment *segment);

/* ---- remover.c --------------------------------------------------------- */

void wal_remover_continue (struct wal *wal);
/* Reserves space for one more element in 'older_bytes'. Errors: RAFT_ENOMEM. */
int wal_remover_reserve (struct wal *wal);
/* Appends 'size' to 'older_bytes'. 'size' is that of the current segment, which
** the next segment is about to replace. Call wal_remover_reserve first. */
void wal_remover_add (struct wal *wal, uint64_t size);
void wal_remover_free (struct wal *wal);

/* ---- reader.c ---------------------------------------------------------- */

void wal_reader_init (struct wal *wal);
void wal_reader_free (struct wal *wal);
/* Fails all waiting read requests with RAFT_ECLOSED. Must not be called while a
** disk read is pending. */
void wal_reader_stop (struct wal *wal);

/* ---- recovery.c -------------------------------------------------------- */

int wal_recovery_start (struct wal *wal);
void wal_recovery_free (struct wal *wal);

#endif
