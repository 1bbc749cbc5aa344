/* SPDX-License-Identifier: MIT
**
** results_file.h - keeps the files that say whether a member's state is right.
**
**   results     the record of replica/results_record.h
**   replay-N/   the snapshots and the log whose replay differed at entry N
**   diverged    raft.node writes it; it goes once the state is replaced
**
** The disk's thread does the work, between the requests of the member. No
** failure stops the member. */

#ifndef RAFT_UV_RESULTS_FILE_H
#define RAFT_UV_RESULTS_FILE_H

#include "replica/results_record.h"
#include "uv/disk/disk.h"

struct real_server;

/* What is to be done besides writing the record. */
struct real_results_tasks {
  bool must_sync;
  bool is_replaced;
  raft_index first; /* the entries to set aside; 0: none */
  raft_index last;
};

struct real_results_job {
  struct real_disk_job disk; /* must be first */
  struct replica_results record;
  struct real_results_tasks tasks;
  bool is_written;
  struct raft_detail warning;
};

struct real_results_file {
  struct real_results_tasks due;
  bool is_busy; /* the disk's thread has 'job' */
  struct real_results_job job;
  struct real_results_job last_job;
};

/* Reads the record in the directory 'dir'. Missing bytes stay as they are. */
void real_results_file_read (const char *dir, struct replica_results *record);
/* Writes the record if it has changed. */
void real_results_file_store (struct real_server *server);
/* Writes the record for the last time, before the disk's thread ends. */
void real_results_file_end (struct real_server *server);
/* The member's callback 'results_changed'. 'owner' is the server. */
void real_results_file_on_changed (void *owner,
                                   const struct replica_results_news *news);

#endif
