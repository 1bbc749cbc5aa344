/* SPDX-License-Identifier: MIT
**
** survey.h - inspects a log segment by segment without changing it.
**
** The survey applies the checks of recovery (replay.h) to each segment, and
** counts its batches and entries. Segments must be passed in ascending order.
** After a damaged segment, the survey can start again with the next one, as if
** all segments before it had been removed. In this way every segment is
** checked. */

#ifndef RAFT_WAL_RECOVERY_SURVEY_H
#define RAFT_WAL_RECOVERY_SURVEY_H

#include "wal/recovery/contents.h"
#include "wal/recovery/replay.h"

struct wal_survey {
  /* The combined state of the segments surveyed so far. */
  struct wal_contents contents;
  struct wal_replay replay;
  struct raft_detail detail;    /* explains the last error */
};

/* A summary of the valid part of a segment. */
struct wal_segment_summary {
  uint64_t end;           /* offset after the last valid batch */
  uint64_t batches;
  uint64_t first_batch;   /* numbers of the first and last batch; 0: none */
  uint64_t last_batch;
  /* Number of entries, including entries that were truncated later. */
  uint64_t entries;
  uint64_t compact_entries; /* how many of 'entries' use stored format 2 */
  raft_index first_index; /* lowest and highest index; 0: no entries */
  raft_index last_index;
  raft_term first_term;
  raft_term last_term;
  uint64_t payload_bytes;
  uint64_t torn;          /* bytes of an incomplete write after 'end' */
  /* The first entry whose payload does not match its checksum; 0: none. */
  raft_index broken;
  uint64_t broken_at; /* offset of the batch with that entry */
};

void wal_survey_init (struct wal_survey *survey, struct raft_memory *memory);
void wal_survey_free (struct wal_survey *survey);

/* Starts or restarts the survey. 'first' is the number of the next segment, and
** 'covered' is the last index of the newest snapshot. To restart after a
** damaged or missing segment, pass RAFT_INDEX_MAX as 'covered', so that the
** entries before segment 'first' are not reported as missing. */
void wal_survey_begin (struct wal_survey *survey, uint64_t first,
                       raft_index covered);

/* Checks segment 'number', whose whole file is in 'bytes'. 'is_last' tells
** whether it is the log's last segment. Sets *summary even on error. Errors,
** with an explanation in survey->detail: RAFT_ECORRUPT, RAFT_EUNSUPPORTED,
** RAFT_ENOMEM. */
int wal_survey_segment (struct wal_survey *survey, uint64_t number,
                        bool is_last, struct wal_bytes *bytes,
                        struct wal_segment_summary *summary);

/* Call after the last segment. Errors, with an explanation in survey->detail:
** RAFT_ECORRUPT: entries are missing that no snapshot covers. */
int wal_survey_end (struct wal_survey *survey);

/* Returns whether the entry 'index' of the batch at 'segment' and 'offset' is
** still part of the log, which means that the entry was not truncated or
** replaced by a snapshot. */
bool wal_survey_has_entry (const struct wal_survey *survey, raft_index index,
                           uint64_t segment, uint64_t offset);

/* Decodes and verifies the batch at file offset 'at'. Returns false if there is
** no valid one. */
bool wal_survey_batch (const struct wal_bytes *bytes, uint64_t at,
                       struct wal_batch_head *head);

#endif
