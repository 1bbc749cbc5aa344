/* SPDX-License-Identifier: MIT
**
** recovery.c - opens an existing log.
**
** Steps: lock and list the directory, remove an unfinished segment, read and
** replay each segment, repair the end of the log, sync.
**
** Data that recovery reads may exist only in the page cache, because the
** previous process was killed before it synced the data, or because the sync
** failed. A batch is known to be durable only if another batch follows it. The
** following steps therefore make the end of the log durable before the log
** counts as open:
** 1. A last segment without a batch is removed and later created again,
**    because its name may not be durable either.
** 2. The sector after the last valid batch, and all data after it that is not
**    zero, is overwritten with zeros. An incomplete batch that is on the disk
**    but not in the page cache could otherwise reappear.
** 3. The last valid batch is written again, and the segment is synced.
** 4. The directory is synced.
**
** If the log has only batch 1, the name of its segment may not be durable,
** because an earlier sync of the directory may have failed. Recovery therefore
** writes a copy of that segment and renames it over the original. On a full
** disk it renames the segment itself, to "log-moved" and back.
** Sources: Rebello et al., USENIX ATC 2020; Alagappan et al., FAST 2018. */

#include <stdio.h>
#include <string.h>

#include "base/panic.h"
#include "wal/internal.h"
#include "wal/recovery/listing.h"
#include "wal/recovery/replay.h"

#define RECOVERY_PART RAFT_MIB /* bytes read and replayed per loop iteration */

struct wal_recovery {
  struct wal *wal;
  struct wal_replay replay;
  struct raft_buffer list;    /* file names, each followed by a zero byte */
  struct raft_buffer bytes;   /* bytes of the segment being read */
  struct raft_buffer kept;    /* bytes of the last segment with a batch */
  struct wal_listing listing;
  uint64_t number;            /* number of the segment being read */
  uint64_t size;              /* size of that segment's file */
  uint64_t kept_used; /* 'kept' contains only zeros after this offset */
  uint64_t cut;               /* number of bytes overwritten with zeros */
  bool has_empty;             /* the last segment contains no batch */
  char name[WAL_NAME_BYTES];
  struct raft_slice slice;
  struct fs_request request;
  struct raft_detail detail;
};

typedef void (*step_function) (struct fs_request *request);

static void next_segment (struct wal_recovery *recovery);

/* ---- requests and errors ------------------------------------------------ */

static struct fs_request *prepare (struct wal_recovery *recovery,
                                   enum fs_operation operation) {
  struct fs_request *request = &recovery->request;
  memset (request, 0, sizeof *request);
  request->operation = operation;
  request->name = recovery->name;
  request->owner = recovery;
  return request;
}

static void submit (struct wal_recovery *recovery, step_function done) {
  struct wal *wal = recovery->wal;
  recovery->request.done = done;
  wal->fs->submit (wal->fs, &recovery->request);
}

void wal_recovery_free (struct wal *wal) {
  struct wal_recovery *recovery = wal->recovery;
  if (recovery != NULL) {
    wal->recovery = NULL;
    raft_buffer_free (&recovery->list);
    raft_buffer_free (&recovery->bytes);
    raft_buffer_free (&recovery->kept);
    raft_release (wal->memory, recovery, sizeof *recovery);
  }
}

/* Reports to the callback 'opened' that opening has failed. That callback may
** free the log, unless wal_close has been called. */
static void fail_opening (struct wal_recovery *recovery, int status) {
  struct wal *wal = recovery->wal;
  uint64_t fields[2] = { (uint64_t)(int64_t)status, 0 };
  bool is_closing = wal->is_closing;
  wal_format_error (wal, status, recovery->detail.text, &wal->detail);
  wal_recovery_free (wal);
  wal->state = WAL_FAILED;
  wal_trace (wal, RAFT_TRACE_DISK, fields, 2);
  wal->options.opened (wal->options.owner, status, NULL, &wal->detail);
  if (is_closing) {
    wal_maybe_close (wal);
  }
}

/* Returns whether the last request succeeded. If not, opening fails. */
static bool is_good (struct wal_recovery *recovery, const char *what) {
  int status = recovery->request.status;
  if (status == RAFT_OK) {
    return true;
  }
  (void)raft_fail (&recovery->detail, status, "%s cannot be %s: %s",
                   recovery->name, what, raft_error_text (status));
  fail_opening (recovery, status);
  return false;
}

/* ---- finishing recovery ------------------------------------------------- */

static void tell (struct wal *wal) {
  struct wal_contents *contents = &wal->contents;
  const struct wal_configuration *configuration
    = wal_contents_configuration (contents);
  struct wal_recovered recovered;
  memset (&recovered, 0, sizeof recovered);
  recovered.identity = wal->identity;
  recovered.term = contents->term;
  recovered.vote = contents->vote;
  recovered.runs = contents->runs;
  recovered.run_count = (uint32_t)contents->run_count;
  recovered.base_index = contents->base_index;
  recovered.base_term = contents->base_term;
  recovered.last_index = contents->last_index;
  recovered.last_time = contents->last_time;
  if (configuration != NULL) {
    recovered.configuration = configuration->entry;
    recovered.configuration_index = configuration->index;
  }
  if (contents->configuration_count > 1) {
    recovered.previous = configuration[-1].entry;
    recovered.previous_index = configuration[-1].index;
  }
  recovered.version = contents->version;
  recovered.peers = contents->peers;
  recovered.peer_count = (uint32_t)contents->peer_count;
  recovered.bytes = wal->status.bytes;
  wal->options.opened (wal->options.owner, RAFT_OK, &recovered, NULL);
  wal_contents_free_runs (contents);
}

/* Queues the START record of this process. The writer relies on that record
** being the newest, which the log's own START records could contradict. */
static int queue_start (struct wal_recovery *recovery) {
  struct wal *wal = recovery->wal;
  for (size_t i = 0; i < wal->contents.start_count; i++) {
    const struct wal_start *start = &wal->contents.starts[i];
    if (start->first >= wal->next_number
        || start->number == wal->options.start) {
      char name[WAL_NAME_BYTES];
      wal_segment_name (recovery->replay.last.segment, name);
      return raft_fail (&recovery->detail, RAFT_ECORRUPT, "%s: a recorded "
                        "start conflicts with the new one at batch %llu", name,
                        (unsigned long long)wal->next_number);
    }
  }
  if (wal_writer_start (wal) != RAFT_OK) {
    return raft_fail (&recovery->detail, RAFT_ENOMEM,
                      "out of memory in recovery");
  }
  return RAFT_OK;
}

static void finish_opening (struct wal_recovery *recovery) {
  struct wal *wal = recovery->wal;
  const struct wal_place *last = &recovery->replay.last;
  uint64_t fields[4]
    = { wal->contents.last_index, wal->contents.term, recovery->cut,
        recovery->listing.last + 1 - recovery->replay.first };
  wal->identity = recovery->replay.identity;
  wal->options.member = wal->identity.member;
  wal->next_number = recovery->replay.next_number;
  wal->current.offset = last->offset + last->size;
  wal->queued_last = wal->contents.last_index;
  wal->oldest = recovery->replay.first;
  /* Make the writer append a batch, even an empty one. That proves to the next
  ** recovery that the current last batch was durable. */
  wal->is_marked = false;
  wal->quiet_since = wal_now (wal);
  if (wal->options.start != 0 && !wal->is_closing) {
    int status = queue_start (recovery);
    if (status != RAFT_OK) {
      fail_opening (recovery, status);
      return;
    }
  }
  wal_trace (wal, RAFT_TRACE_RECOVERED, fields, 4);
  wal_recovery_free (wal);
  wal->state = wal->is_closing ? WAL_CLOSING : WAL_OPEN;
  tell (wal);
  wal_writer_continue (wal);
}

/* ---- repairing the end of the log --------------------------------------- */

static void on_directory_synced (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "synced with its directory")) {
    finish_opening (recovery);
  }
}

static void sync_directory (struct wal_recovery *recovery) {
  (void)prepare (recovery, FS_SYNC_DIRECTORY);
  submit (recovery, on_directory_synced);
}

static void on_rewritten_synced (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "synced")) {
    sync_directory (recovery);
  }
}

static void on_rewritten (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "written")) {
    prepare (recovery, FS_SYNC)->file = recovery->wal->current.file;
    submit (recovery, on_rewritten_synced);
  }
}

static void rewrite_last (struct wal_recovery *recovery) {
  const struct wal_place *last = &recovery->replay.last;
  struct fs_request *request;
  recovery->slice = raft_slice_borrowed (recovery->kept.data + last->offset,
                                         (size_t)last->size);
  request = prepare (recovery, FS_WRITE);
  request->file = recovery->wal->current.file;
  request->offset = last->offset;
  request->slices = &recovery->slice;
  request->slice_count = 1;
  submit (recovery, on_rewritten);
}

static void on_tail_erased (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "written")) {
    rewrite_last (recovery);
  }
}

/* Overwrites the end of the segment with zeros: at least one sector after the
** last batch, and everything up to the last byte that is not zero. */
static void erase_tail (struct wal_recovery *recovery) {
  const struct wal_place *last = &recovery->replay.last;
  struct raft_buffer *kept = &recovery->kept;
  size_t end = (size_t)(last->offset + last->size);
  size_t stop;
  struct fs_request *request;
  if (end >= kept->size) {
    rewrite_last (recovery);
    return;
  }
  stop = recovery->kept_used > end ? (size_t)recovery->kept_used : end;
  recovery->cut = stop - end;
  stop = stop > end ? (size_t)wal_sectors (stop) : end + WAL_SECTOR;
  memset (kept->data + end, 0, stop - end);
  recovery->slice = raft_slice_borrowed (kept->data + end, stop - end);
  request = prepare (recovery, FS_WRITE);
  request->file = recovery->wal->current.file;
  request->offset = end;
  request->slices = &recovery->slice;
  request->slice_count = 1;
  submit (recovery, on_tail_erased);
}

/* ---- recreating a log with a single batch ------------------------------- */

static void on_replaced_closed (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "closed")) {
    finish_opening (recovery);
  }
}

/* Renames WAL_NAME_MOVED to the first segment. */
static void move_back (struct wal_recovery *recovery, step_function done) {
  struct fs_request *request = prepare (recovery, FS_RENAME);
  wal_segment_name (1, recovery->name);
  request->name = WAL_NAME_MOVED;
  request->target = recovery->name;
  submit (recovery, done);
}

static void on_moved_back (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "renamed")) {
    erase_tail (recovery);
  }
}

static void on_moved (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "renamed")) {
    move_back (recovery, on_moved_back);
  }
}

static void on_ready_to_move (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "synced with its directory")) {
    prepare (recovery, FS_RENAME)->target = WAL_NAME_MOVED;
    submit (recovery, on_moved);
  }
}

static void on_remade (struct wal_segment_create *create, int status) {
  struct wal_recovery *recovery = create->owner;
  struct wal *wal = recovery->wal;
  if (status == RAFT_OK) {
    prepare (recovery, FS_CLOSE)->file = wal->current.file;
    wal->current.file = create->file;
    submit (recovery, on_replaced_closed);
  } else if (status == RAFT_EDISK_FULL) {
    wal_segment_name (1, recovery->name);
    /* The empty segment 2, if one was removed, must not outlast segment 1. */
    (void)prepare (recovery, FS_SYNC_DIRECTORY);
    submit (recovery, on_ready_to_move);
  } else {
    fail_opening (recovery,
                  raft_fail (&recovery->detail, status, "%s: %s failed: %s",
                             create->name,
                             wal_segment_create_step_name (create),
                             raft_error_text (status)));
  }
}

static void remake_first (struct wal_recovery *recovery) {
  struct wal *wal = recovery->wal;
  const struct wal_place *last = &recovery->replay.last;
  recovery->slice = raft_slice_borrowed (recovery->kept.data + last->offset,
                                         (size_t)last->size);
  wal->create.head.identity = recovery->replay.identity;
  wal->create.head.number = 1;
  wal->create.head.size = wal->current.size;
  wal->create.head.salt = wal->current.salt;
  wal->create.slices = &recovery->slice;
  wal->create.slice_count = 1;
  wal->create.done = on_remade;
  wal->create.owner = recovery;
  wal_segment_create_start (&wal->create);
}

/* ---- removing an empty segment ------------------------------------------ */

static void repair_end (struct wal_recovery *recovery) {
  if (recovery->replay.last.segment == 1
      && recovery->replay.next_number == 2) {
    remake_first (recovery);
  } else {
    erase_tail (recovery);
  }
}

static void on_empty_removed (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "removed")) {
    repair_end (recovery);
  }
}

static void on_empty_closed (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "closed")) {
    (void)prepare (recovery, FS_REMOVE);
    submit (recovery, on_empty_removed);
  }
}

static void all_replayed (struct wal_recovery *recovery) {
  struct wal *wal = recovery->wal;
  int status = wal_replay_end (&recovery->replay);
  if (status == RAFT_OK) {
    status = wal_contents_check_retired (&wal->contents, &recovery->detail);
  }
  if (status == RAFT_OK) {
    status = wal_applied_check_replay (&wal->options.applied,
                                       &recovery->replay);
  }
  raft_buffer_free (&recovery->bytes); /* the repair uses only 'kept' */
  if (status != RAFT_OK) {
    fail_opening (recovery, status);
  } else if (recovery->has_empty) {
    prepare (recovery, FS_CLOSE)->file = wal->spare.file;
    wal->spare.number = 0;
    submit (recovery, on_empty_closed);
  } else {
    repair_end (recovery);
  }
}

/* ---- reading segments -------------------------------------------------- */

/* The segment just read becomes wal->current, and its bytes move to 'kept'. */
static void keep_segment (struct wal_recovery *recovery) {
  struct wal *wal = recovery->wal;
  struct raft_buffer bytes = recovery->kept;
  recovery->kept = recovery->bytes;
  recovery->bytes = bytes;
  recovery->kept_used = recovery->replay.used;
  wal->current = wal->spare;
  wal->spare.number = 0;
  wal->status.bytes += wal->current.size;
  wal->status.segments++;
}

static void on_older_closed (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "closed")) {
    keep_segment (recovery);
    next_segment (recovery);
  }
}

/* Checks a segment without a batch. Only the last segment, which is created in
** advance, may be empty. The very first segment is never empty, because it is
** created with a batch. */
static int check_empty (struct wal_recovery *recovery) {
  if (recovery->number == recovery->replay.first
      && recovery->listing.missing != 0) {
    char before[WAL_NAME_BYTES];
    wal_segment_name (recovery->listing.missing, before);
    return raft_fail (&recovery->detail, RAFT_ECORRUPT, "%s: expected at "
                      "offset 0, the file is missing, and %s is there",
                      before, recovery->name);
  }
  if (recovery->number == recovery->replay.first) {
    return wal_replay_report_damage (&recovery->replay,
                                     "the segment was created with a batch");
  }
  if (recovery->number < recovery->listing.last) {
    return wal_replay_report_damage (&recovery->replay,
                                     "there is a later segment");
  }
  recovery->has_empty = true;
  return RAFT_OK;
}

static void finish_segment (struct wal_recovery *recovery) {
  struct wal *wal = recovery->wal;
  struct wal_replay *replay = &recovery->replay;
  bool is_empty = replay->end == WAL_SECTOR;
  int status = is_empty ? check_empty (recovery) : RAFT_OK;
  if (status != RAFT_OK) {
    fail_opening (recovery, status);
    return;
  }
  wal->spare.size = replay->head.size;
  wal->spare.salt = replay->head.salt;
  if (is_empty) {
    recovery->number = recovery->listing.last;
    all_replayed (recovery);
  } else if (wal->current.number != 0) {
    if (wal_remover_reserve (wal) != RAFT_OK) {
      fail_opening (recovery, raft_fail (&recovery->detail, RAFT_ENOMEM,
                                         "out of memory in recovery"));
      return;
    }
    wal_remover_add (wal, wal->current.size);
    prepare (recovery, FS_CLOSE)->file = wal->current.file;
    submit (recovery, on_older_closed);
  } else {
    keep_segment (recovery);
    next_segment (recovery);
  }
}

static void on_read (struct fs_request *request);

static void read_part (struct wal_recovery *recovery) {
  uint64_t offset = recovery->bytes.size;
  uint64_t left = recovery->size - offset;
  struct fs_request *request = prepare (recovery, FS_READ);
  request->file = recovery->wal->spare.file;
  request->offset = offset;
  request->size = left < RECOVERY_PART ? left : RECOVERY_PART;
  request->bytes = &recovery->bytes;
  submit (recovery, on_read);
}

static void on_read (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  struct wal_part part;
  int status;
  if (!is_good (recovery, "read")) {
    return;
  }
  part.data = recovery->bytes.data;
  part.size = recovery->bytes.size;
  if (part.size < request->offset + request->size) {
    recovery->size = part.size; /* the file has become shorter */
  }
  part.file_size = recovery->size;
  status = wal_replay_segment (&recovery->replay, recovery->number, &part);
  if (status != RAFT_OK) {
    fail_opening (recovery, status);
  } else if (part.size < part.file_size) {
    read_part (recovery);
  } else {
    finish_segment (recovery);
  }
}

static void on_opened (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  struct wal *wal = recovery->wal;
  if (!is_good (recovery, "opened")) {
    return;
  }
  wal->spare.number = recovery->number; /* so that wal_close closes the file */
  wal->spare.file = request->file;
  recovery->size = request->size;
  recovery->bytes.size = 0;
  read_part (recovery);
}

static void next_segment (struct wal_recovery *recovery) {
  if (recovery->number == recovery->listing.last) {
    all_replayed (recovery);
    return;
  }
  recovery->number++;
  wal_segment_name (recovery->number, recovery->name);
  (void)prepare (recovery, FS_OPEN);
  submit (recovery, on_opened);
}

/* ---- locking and listing the directory --------------------------------- */

static void on_listed (struct fs_request *request);

static void on_name_restored (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "renamed")) {
    recovery->list.size = 0;
    prepare (recovery, FS_LIST)->bytes = &recovery->list;
    submit (recovery, on_listed);
  }
}

static void on_leftover_removed (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (is_good (recovery, "removed")) {
    next_segment (recovery);
  }
}

static void on_listed (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  int status;
  if (!is_good (recovery, "listed")) {
    return;
  }
  status = wal_listing_read (&recovery->listing, &recovery->list,
                             &recovery->wal->options, &recovery->detail);
  recovery->replay.first = recovery->listing.first;
  recovery->number = recovery->listing.first - 1;
  if (status != RAFT_OK) {
    fail_opening (recovery, status);
  } else if (recovery->listing.is_moved) {
    move_back (recovery, on_name_restored);
  } else if (recovery->listing.leftover != NULL) {
    (void)snprintf (recovery->name, sizeof recovery->name, "%s",
                    recovery->listing.leftover);
    (void)prepare (recovery, FS_REMOVE);
    submit (recovery, on_leftover_removed);
  } else {
    next_segment (recovery);
  }
}

static void on_locked (struct fs_request *request) {
  struct wal_recovery *recovery = request->owner;
  if (request->status == RAFT_ENOT_FOUND) {
    fail_opening (recovery,
                  raft_fail (&recovery->detail, RAFT_ENOT_INITIALISED,
                             "expected a directory made by init, got none"));
    return;
  }
  if (request->status == RAFT_ELOCKED && request->size > 0) {
    fail_opening (recovery,
                  raft_fail (&recovery->detail, RAFT_ELOCKED,
                             "the directory is in use by process %llu",
                             (unsigned long long)request->size));
    return;
  }
  if (is_good (recovery, "locked")) {
    prepare (recovery, FS_LIST)->bytes = &recovery->list;
    submit (recovery, on_listed);
  }
}

int wal_recovery_start (struct wal *wal) {
  struct wal_recovery *recovery
    = raft_allocate_zeroed (wal->memory, sizeof *recovery);
  if (recovery == NULL) {
    return RAFT_ENOMEM;
  }
  wal->recovery = recovery;
  wal->contents.keeps_runs = true;
  recovery->wal = wal;
  recovery->replay.contents = &wal->contents;
  recovery->replay.next_number = 1;
  recovery->replay.covered = wal->options.covered;
  recovery->replay.detail = &recovery->detail;
  raft_buffer_init (&recovery->list, &raft_memory_plain);
  raft_buffer_init (&recovery->bytes, &raft_memory_plain);
  raft_buffer_init (&recovery->kept, &raft_memory_plain);
  (void)snprintf (recovery->name, sizeof recovery->name, "the directory");
  (void)prepare (recovery, FS_LOCK);
  submit (recovery, on_locked);
  return RAFT_OK;
}
