/* SPDX-License-Identifier: MIT
**
** survey.c - inspects a log segment by segment without changing it. */

#include "wal/recovery/survey.h"

#include <string.h>

#include "wal/walk.h"
#include "wire/entry.h"

void wal_survey_init (struct wal_survey *survey,
                      struct raft_memory *memory) {
  memset (survey, 0, sizeof *survey);
  wal_contents_init (&survey->contents, memory);
}

void wal_survey_free (struct wal_survey *survey) {
  wal_contents_free (&survey->contents);
}

void wal_survey_begin (struct wal_survey *survey, uint64_t first,
                       raft_index covered) {
  wal_contents_free (&survey->contents);
  memset (&survey->replay, 0, sizeof survey->replay);
  survey->replay.contents = &survey->contents;
  survey->replay.detail = &survey->detail;
  survey->replay.first = first;
  survey->replay.covered = covered;
  survey->replay.next_number = 1;
  survey->detail.text[0] = '\0';
}

/* ---- counting ---------------------------------------------------------- */

static void count_entry (struct wal_segment_summary *summary,
                         const struct wal_record *record,
                         const uint8_t *body, uint64_t at) {
  struct wire_entry entry;
  if (wire_entry_decode (body, record->size, &entry) != RAFT_OK) {
    return; /* replay has already reported the invalid entry */
  }
  summary->entries++;
  summary->compact_entries += entry.is_compact;
  summary->payload_bytes += entry.payload_size;
  if (summary->first_index == 0 || entry.index < summary->first_index) {
    summary->first_index = entry.index;
  }
  if (entry.index > summary->last_index) {
    summary->last_index = entry.index;
  }
  if (summary->first_term == 0) {
    summary->first_term = entry.term;
  }
  summary->last_term = entry.term;
  if (!wire_entry_is_intact (&entry) && summary->broken == 0) {
    summary->broken = entry.index;
    summary->broken_at = at;
  }
}

static void count_batch (struct wal_segment_summary *summary,
                         const struct wal_batch_head *head,
                         const uint8_t *data, uint64_t at) {
  struct wal_walk walk;
  summary->batches++;
  summary->last_batch = head->number;
  if (summary->first_batch == 0) {
    summary->first_batch = head->number;
  }
  wal_walk_begin (&walk, head, data);
  while (wal_walk_next (&walk)) {
    if (walk.record.kind == WAL_ENTRY) {
      count_entry (summary, &walk.record, walk.body, at);
    }
  }
}

/* Counts the batches of segment 'number' in *summary. Stops after the last
** batch that wal_replay_segment has accepted. */
static void count (const struct wal_survey *survey, uint64_t number,
                   const struct wal_bytes *bytes,
                   struct wal_segment_summary *summary) {
  const struct wal_place *last = &survey->replay.last;
  uint64_t end = last->segment == number ? last->offset + last->size
                                         : WAL_SECTOR;
  uint64_t at = WAL_SECTOR;
  struct wal_batch_head head;
  while (at < end && wal_survey_batch (bytes, at, &head)) {
    count_batch (summary, &head, bytes->data + at, at);
    at += head.size;
  }
  summary->end = at;
}

bool wal_survey_batch (const struct wal_bytes *bytes, uint64_t at,
                       struct wal_batch_head *head) {
  return wal_batch_head_decode (bytes, at, head)
         && wal_batch_check (bytes, at, head) == NULL;
}

/* ---- checking ----------------------------------------------------------- */

/* Checks a segment without a batch. As in recovery.c, only the last segment may
** be empty. The first segment must not be empty, unless the inspection resumed
** there after a damaged segment. */
static int check_empty (struct wal_survey *survey, uint64_t number,
                        bool is_last) {
  if (number == survey->replay.first
      && survey->replay.covered < RAFT_INDEX_MAX) {
    return wal_replay_report_damage (&survey->replay,
                                     "the segment was created with a batch");
  }
  return is_last ? RAFT_OK
                 : wal_replay_report_damage (&survey->replay,
                                             "there is a later segment");
}

int wal_survey_segment (struct wal_survey *survey, uint64_t number,
                        bool is_last, struct wal_bytes *bytes,
                        struct wal_segment_summary *summary) {
  struct wal_replay *replay = &survey->replay;
  struct wal_part whole = { bytes->data, bytes->size, bytes->size };
  int status;
  memset (summary, 0, sizeof *summary);
  status = wal_replay_segment (replay, number, &whole);
  bytes->offset = 0;
  bytes->salt = replay->head.salt;
  count (survey, number, bytes, summary);
  if (status == RAFT_OK && summary->batches == 0) {
    status = check_empty (survey, number, is_last);
  }
  if (status == RAFT_OK && replay->used > summary->end) {
    summary->torn = replay->used - summary->end;
  }
  return status;
}

int wal_survey_end (struct wal_survey *survey) {
  return wal_replay_end (&survey->replay);
}

bool wal_survey_has_entry (const struct wal_survey *survey, raft_index index,
                           uint64_t segment, uint64_t offset) {
  const struct wal_contents *contents = &survey->contents;
  const struct wal_place *place;
  raft_index end;
  if (index <= contents->base_index || index > contents->last_index) {
    return false;
  }
  place = wal_contents_find (contents, index, &end);
  return place->segment == segment && place->offset == offset;
}
