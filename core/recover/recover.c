/* SPDX-License-Identifier: MIT
**
** recover.c - coordinates a recovery, and creates the identity, the
** configuration and entry 1 of the new directory.
**
** Rule: recovery creates the new directory like any member's directory (wal.h),
**       but with an extra file that marks it as unfinished. Once that file is
**       removed, a member starts from the directory in the normal way. */

#include "recover/recover.h"

#include <string.h>

#include "base/panic.h"
#include "recover/internal.h"
#include "session/limits.h"

void recover_fail (struct recover_job *job, int status,
                   const struct raft_detail *detail) {
  raft_assert (status != RAFT_OK);
  if (job->status == RAFT_OK) {
    job->status = status;
    job->detail = *detail;
  }
}

void recover_fail_plainly (struct recover_job *job, int status) {
  struct raft_detail why;
  (void)raft_fail (&why, status, "%s", raft_error_text (status));
  recover_fail (job, status, &why);
}

/* ---- finishing --------------------------------------------------------- */

void replica_recover_free (struct recover_job *job) {
  if (job == NULL) {
    return;
  }
  raft_buffer_free (&job->names);
  raft_buffer_free (&job->bytes);
  session_meta_reader_free (&job->decoding);
  raft_buffer_free (&job->image);
  wal_snapshot_reader_free (&job->reader);
  wal_snapshot_writer_free (&job->writer);
  session_meta_free (&job->meta);
  session_table_free (&job->like);
  raft_slice_release (&job->first);
  wal_survey_free (&job->survey);
  wal_free (job->wal);
  raft_release (job->options.memory, job, sizeof *job);
}

void recover_end (struct recover_job *job) {
  const struct replica_recover_options *options = &job->options;
  options->done (options->owner, job->status,
                 job->status == RAFT_OK ? &job->survivor : NULL,
                 &job->detail);
}

/* ---- creating the new directory ---------------------------------------- */

static void on_made (void *owner, int status,
                     const struct raft_detail *detail) {
  struct recover_job *job = owner;
  if (status != RAFT_OK) {
    recover_fail (job, status, detail);
    recover_end (job);
  } else {
    recover_open_log (job);
  }
}

/* Returns a random number that is not 0, and below 2^53 so that every version
** of Lua can represent it exactly. */
static uint64_t draw (struct recover_job *job) {
  struct port_clock *clock = job->options.clock;
  uint64_t drawn = clock->random (clock) >> 11;
  return drawn != 0 ? drawn : 1;
}

/* Builds the new configuration. It keeps the old cluster's name, lease settings
** and highest member id. */
static int make_configuration (struct recover_job *job) {
  const struct replica_survivor *survivor = &job->survivor;
  const struct wire_configuration *old = &survivor->configuration;
  const struct wire_member *self
    = wire_configuration_find (old, survivor->identity.member);
  struct wire_configuration *value = &job->value;
  struct raft_detail why;
  if (job->options.backup != NULL) {
    recover_backup_configuration (job);
    return RAFT_OK;
  }
  if (self == NULL) {
    recover_fail (job,
                  raft_fail (&why, RAFT_ENOT_FOUND, "expected a member of its "
                             "own configuration, that of entry %llu; member "
                             "%llu is none",
                             (unsigned long long)survivor->configuration_index,
                             (unsigned long long)survivor->identity.member),
                  &why);
    return RAFT_ENOT_FOUND;
  }
  memcpy (value->name, old->name, sizeof value->name);
  value->lease_us = old->lease_us;
  value->drift_ppm = old->drift_ppm;
  value->used = old->used;
  value->recovered = survivor->identity.incarnation;
  value->offer = draw (job);
  value->member_count = 1;
  value->members[0] = *self;
  value->members[0].roles = WIRE_VOTER;
  value->members[0].priority = RAFT_PRIORITY_DEFAULT;
  return RAFT_OK;
}

static int make_first (struct recover_job *job) {
  struct raft_memory *memory = job->options.memory;
  struct raft_detail why = { "" };
  struct raft_buffer bytes;
  int status;
  raft_buffer_init (&bytes, memory);
  status = wire_first_entry (&bytes, 0, &job->value,
                             &job->identity.cluster, &why);
  if (status == RAFT_OK) {
    status = raft_slice_copy (memory, bytes.data, bytes.size,
                              &job->first);
  }
  raft_buffer_free (&bytes);
  job->identity.member = job->survivor.identity.member;
  job->identity.incarnation = draw (job);
  return status;
}

/* The new log continues in the term after the survivor's. */
static int check_term (struct recover_job *job) {
  raft_term term = job->survivor.term;
  struct raft_detail why;
  if (term == 0 || term >= RAFT_INDEX_MAX) {
    recover_fail (job, raft_fail (&why, RAFT_ECORRUPT, "expected a term from 1 "
                                  "to 2^53 - 2, got %llu",
                                  (unsigned long long)term), &why);
  }
  return job->status;
}

void recover_looked (struct recover_job *job) {
  struct wal_options options;
  int status = job->status;
  if (status != RAFT_OK || job->options.into == NULL
      || check_term (job) != RAFT_OK || make_configuration (job) != RAFT_OK) {
    recover_end (job);
    return;
  }
  status = make_first (job);
  if (status == RAFT_OK) {
    recover_log_options (job, &options);
    status = wal_init (&options, &job->identity, job->first, on_made);
  }
  if (status != RAFT_OK) {
    recover_fail_plainly (job, status);
    recover_end (job);
  }
}

/* ---- public functions -------------------------------------------------- */

int replica_recover (struct recover_job **made,
                     const struct replica_recover_options *options) {
  struct session_bounds bounds = session_bounds_of (&options->limits);
  struct recover_job *job
    = raft_allocate_zeroed (options->memory, sizeof *job);
  if (job == NULL) {
    return RAFT_ENOMEM;
  }
  job->options = *options;
  raft_buffer_init (&job->names, &raft_memory_plain);
  raft_buffer_init (&job->bytes, &raft_memory_plain);
  session_meta_reader_init (&job->decoding, options->memory);
  raft_buffer_init (&job->image, options->memory);
  raft_buffer_init (&job->reader.bytes, &raft_memory_plain);
  raft_buffer_init (&job->writer.buffer, &raft_memory_plain);
  wal_survey_init (&job->survey, options->memory);
  session_table_init (&job->like, options->memory, &bounds);
  session_meta_init (&job->meta);
  *made = job;
  if (options->backup != NULL) {
    recover_look_at_backup (job);
  } else {
    recover_look (job);
  }
  return RAFT_OK;
}
