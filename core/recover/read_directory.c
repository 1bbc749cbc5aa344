/* SPDX-License-Identifier: MIT
**
** read_directory.c - reads the directory of a member that is not running.
**
** Rule: this file verifies the log (wal/recovery/survey.h) and chooses the
**       snapshot (replica/snapshot/choose.c) as a starting member does, but
**       repairs nothing. */

#include <string.h>

#include "recover/internal.h"
#include "wire/entry.h"

typedef void (*step_function) (struct fs_request *request);

static void next_snapshot (struct recover_job *job);

static struct fs_request *prepare (struct recover_job *job,
                                   enum fs_operation operation) {
  struct fs_request *request = &job->request;
  int64_t file = request->file;
  memset (request, 0, sizeof *request);
  request->operation = operation;
  request->name = job->name;
  request->file = file;
  request->owner = job;
  return request;
}

static void submit (struct recover_job *job, step_function done) {
  job->request.done = done;
  job->options.from->submit (job->options.from, &job->request);
}

static void fail (struct recover_job *job, int status, const char *text) {
  struct raft_detail why;
  (void)raft_fail (&why, status, "%s", text);
  recover_fail (job, status, &why);
}

/* Returns whether the last disk request succeeded. If it failed, records the
** error "FILE cannot be WHAT", where 'what' is a word such as "read". */
static bool is_good (struct recover_job *job, const char *what) {
  struct raft_detail why;
  int status = job->request.status;
  if (status == RAFT_OK) {
    return true;
  }
  (void)raft_fail (&why, status, "%s cannot be %s: %s",
                   job->name[0] != '\0' ? job->name : "the directory",
                   what, raft_error_text (status));
  recover_fail (job, status, &why);
  return false;
}

/* ---- reading one segment file ------------------------------------------ */

static void on_closed (struct fs_request *request) {
  struct recover_job *job = request->owner;
  (void)is_good (job, "closed");
  job->is_read (job);
}

static void on_read (struct fs_request *request) {
  struct recover_job *job = request->owner;
  if (!is_good (job, "read")) {
    job->bytes.size = 0;
  }
  (void)prepare (job, FS_CLOSE);
  submit (job, on_closed);
}

static void on_opened (struct fs_request *request) {
  struct recover_job *job = request->owner;
  uint64_t size = request->size;
  if (!is_good (job, "opened")) {
    job->is_read (job);
    return;
  }
  request = prepare (job, FS_READ);
  request->size = size;
  request->bytes = &job->bytes;
  submit (job, on_read);
}

void recover_read_segment (struct recover_job *job, uint64_t number,
                           void (*is_read) (struct recover_job *job)) {
  job->number = number;
  job->is_read = is_read;
  job->bytes.size = 0;
  wal_segment_name (number, job->name);
  (void)prepare (job, FS_OPEN);
  submit (job, on_opened);
}

/* ---- summarizing the directory's contents ------------------------------ */

static raft_term term_at (const struct wal_contents *log, raft_index index) {
  raft_term term = log->base_term;
  for (size_t i = 0; i < log->run_count; i++) {
    if (log->runs[i].first <= index) {
      term = log->runs[i].term;
    }
  }
  return term;
}

/* Returns whether the log contains the snapshot's last entry, or begins right
** after it (as in replica/snapshot/choose.c). The result is also true if there
** is no snapshot. If the result is false, the log is left over from an
** interrupted snapshot installation, and a starting member would discard the
** log. */
static bool log_goes_on (const struct recover_job *job) {
  const struct wal_contents *log = &job->survey.contents;
  const struct wal_snapshot_head *head = &job->head;
  return head->index == 0 || head->index == log->base_index
         || (head->index <= log->last_index
             && term_at (log, head->index) == head->term);
}

static int decode_configuration (const struct wal_configuration *from,
                                 struct wire_configuration *value,
                                 struct raft_detail *detail) {
  struct wire_entry entry;
  struct wire_view payload;
  int status = wire_entry_decode (from->entry.data, from->entry.size, &entry);
  if (status != RAFT_OK) {
    return raft_fail (detail, RAFT_ECORRUPT, "entry %llu is no configuration",
                      (unsigned long long)from->index);
  }
  payload.data = entry.payload;
  payload.size = entry.payload_size;
  return wire_configuration_decode (payload, value, detail);
}

/* Uses the log's latest configuration, unless the log is discarded or the
** snapshot has a newer configuration. */
static int take_configuration (struct recover_job *job, bool log_is_kept,
                               struct raft_detail *detail) {
  struct replica_survivor *survivor = &job->survivor;
  const struct wal_configuration *latest
    = wal_contents_configuration (&job->survey.contents);
  if (log_is_kept && latest != NULL
      && latest->index >= survivor->configuration_index) {
    survivor->configuration_index = latest->index;
    return decode_configuration (latest, &survivor->configuration, detail);
  }
  return survivor->configuration_index > 0
           ? RAFT_OK
           : raft_fail (detail, RAFT_ECORRUPT, "the log has no configuration");
}

static void summarize (struct recover_job *job) {
  const struct wal_contents *log = &job->survey.contents;
  const struct wal_snapshot_head *head = &job->head;
  struct replica_survivor *survivor = &job->survivor;
  bool log_is_kept = log_goes_on (job);
  struct raft_detail why;
  int status;
  /* Forget the errors of any unusable snapshots that were skipped. */
  job->detail.text[0] = '\0';
  survivor->identity = job->survey.replay.identity;
  /* A snapshot can become durable before the log has stored its term. */
  survivor->term = log->term > head->term ? log->term : head->term;
  survivor->snapshot_index = head->index;
  survivor->last_index = log_is_kept ? log->last_index : head->index;
  survivor->last_term = survivor->last_index > head->index
                          ? term_at (log, survivor->last_index)
                          : head->term;
  survivor->last_time
    = log->last_time > head->time ? log->last_time : head->time;
  status = take_configuration (job, log_is_kept, &why);
  if (status != RAFT_OK) {
    recover_fail (job, status, &why);
  }
}

static void end (struct recover_job *job) {
  summarize (job);
  recover_looked (job);
}

/* ---- snapshots --------------------------------------------------------- */

/* Handles a directory whose log is compacted but which has no usable snapshot.
** The member's entries and vote are still valid, so the directory can be
** inspected, but no cluster can be recovered from it. */
static void refuse_all (struct recover_job *job) {
  struct raft_detail why;
  if (job->options.into == NULL && job->detail.text[0] != '\0'
      && wal_contents_configuration (&job->survey.contents) != NULL) {
    job->survivor.damage = job->detail;
    end (job);
    return;
  }
  (void)raft_fail (&why, RAFT_ECORRUPT, "the log begins after entry %llu, "
                   "and no snapshot has those before",
                   (unsigned long long)job->survey.contents.base_index);
  recover_fail (job, RAFT_ECORRUPT,
                job->detail.text[0] != '\0' ? &job->detail : &why);
  recover_looked (job);
}

static bool is_of_this_directory (const struct recover_job *job) {
  const struct wal_identity *its = &job->head.identity;
  const struct wal_identity *own = &job->survey.replay.identity;
  return its->cluster == own->cluster && its->member == own->member
         && its->incarnation == own->incarnation;
}

static void on_regular (struct recover_job *job) {
  session_meta_free (&job->meta);
  if (job->snapshot_status == RAFT_ENOMEM) {
    recover_fail (job, RAFT_ENOMEM, &job->detail);
  } else if (job->snapshot_status != RAFT_OK || !is_of_this_directory (job)) {
    job->head = job->interim; /* it becomes the regular one */
    job->interim.index = 0;
    job->detail.text[0] = '\0';
  }
  recover_looked (job);
}

/* If the chosen snapshot is an interim one that a replay can replace, checks
** the regular snapshot from which that replay would start. */
static void end_with_snapshot (struct recover_job *job) {
  summarize (job);
  if (job->status == RAFT_OK && job->options.into != NULL
      && job->head.log_bytes > 0 && log_goes_on (job)
      && job->head.regular >= job->survey.contents.base_index) {
    job->interim = job->head;
    if (job->interim.regular > 0) {
      recover_read_snapshot (job, job->interim.regular, on_regular);
      return;
    }
    job->head.index = 0;
  }
  recover_looked (job);
}

static void on_snapshot (struct recover_job *job) {
  struct replica_survivor *survivor = &job->survivor;
  bool is_taken = job->snapshot_status == RAFT_OK
                  && is_of_this_directory (job);
  if (is_taken) {
    survivor->configuration = job->meta.configuration;
    survivor->configuration_index = job->meta.configuration_index;
  } else {
    job->head.index = 0;
  }
  session_meta_free (&job->meta);
  if (job->snapshot_status == RAFT_ENOMEM) {
    recover_fail (job, RAFT_ENOMEM, &job->detail);
    recover_looked (job);
  } else if (is_taken) {
    end_with_snapshot (job);
  } else {
    next_snapshot (job);
  }
}

static void next_snapshot (struct recover_job *job) {
  raft_index base = job->survey.contents.base_index;
  if (job->listed_count > 0
      && job->listed[job->listed_count - 1] >= base) {
    job->listed_count--;
    recover_read_snapshot (job, job->listed[job->listed_count],
                           on_snapshot);
  } else if (base > 0) {
    refuse_all (job);
  } else {
    end (job);
  }
}

/* ---- scanning the log -------------------------------------------------- */

static void on_segment (struct recover_job *job) {
  struct wal_segment_summary stretch;
  int status = job->status;
  if (status == RAFT_OK) {
    job->view.data = job->bytes.data;
    job->view.size = job->bytes.size;
    status = wal_survey_segment (&job->survey, job->number,
                                 job->number == job->last,
                                 &job->view, &stretch);
    if (status != RAFT_OK) {
      recover_fail (job, status, &job->survey.detail);
    }
  }
  if (status != RAFT_OK) {
    recover_looked (job);
  } else if (job->number < job->last) {
    recover_read_segment (job, job->number + 1, on_segment);
  } else {
    next_snapshot (job);
  }
}

/* ---- locking and listing the directory --------------------------------- */

static void list_snapshot (struct recover_job *job, raft_index index) {
  if (job->listed_count == WAL_SNAPSHOTS_LISTED) {
    job->listed_count--; /* drop the first snapshot, which is the oldest */
    memmove (job->listed, job->listed + 1,
             job->listed_count * sizeof *job->listed);
  }
  job->listed[job->listed_count] = index;
  job->listed_count++;
}

/* Returns the number of the first segment after the last gap in the numbering.
** Without a gap this is the oldest segment, and without any segment the result
** is 0. Segments before a gap were deleted by log compaction, and reappeared
** after a crash (wal/recovery/recovery.c). next_snapshot later checks that a
** snapshot covers their entries. */
static uint64_t read_names (struct recover_job *job) {
  const char *name = (const char *)job->names.data;
  const char *stop = name == NULL ? name : name + job->names.size;
  uint64_t first = 0;
  for (; name < stop; name += strlen (name) + 1) {
    uint64_t number = wal_segment_number (name);
    raft_index index = wal_snapshot_index (name);
    if (strcmp (name, WAL_NAME_UNFINISHED) == 0) {
      fail (job, RAFT_ENOT_INITIALISED, WAL_UNFINISHED);
    } else if (number != 0) {
      first = first == 0 || number != job->last + 1 ? number : first;
      job->last = number;
    } else if (index != 0) {
      list_snapshot (job, index);
    }
  }
  return first;
}

static void on_listed (struct fs_request *request) {
  struct recover_job *job = request->owner;
  uint64_t first = 0;
  if (is_good (job, "listed")) {
    first = read_names (job);
    if (first == 0) {
      fail (job, RAFT_ENOT_INITIALISED,
            "expected a directory made by init, got one without a log");
    }
  }
  if (job->status != RAFT_OK) {
    recover_looked (job);
    return;
  }
  wal_survey_begin (&job->survey, first, RAFT_INDEX_MAX - 1);
  job->survey.contents.keeps_runs = true;
  recover_read_segment (job, first, on_segment);
}

static void on_locked (struct fs_request *request) {
  struct recover_job *job = request->owner;
  struct raft_detail why;
  if (request->status == RAFT_OK) {
    prepare (job, FS_LIST)->bytes = &job->names;
    submit (job, on_listed);
    return;
  }
  if (request->status == RAFT_ENOT_FOUND) {
    fail (job, RAFT_ENOT_INITIALISED,
          "expected a directory made by init, got none");
  } else if (request->status == RAFT_ELOCKED && request->size > 0) {
    (void)raft_fail (&why, RAFT_ELOCKED, "the directory is in use by process "
                     "%llu: expected a member that was stopped",
                     (unsigned long long)request->size);
    recover_fail (job, RAFT_ELOCKED, &why);
  } else {
    (void)is_good (job, "locked");
  }
  recover_looked (job);
}

void recover_look (struct recover_job *job) {
  job->name[0] = '\0';
  (void)prepare (job, FS_LOCK);
  submit (job, on_locked);
}
