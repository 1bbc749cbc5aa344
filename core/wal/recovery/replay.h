/* SPDX-License-Identifier: MIT
**
** replay.h - verifies the batches of a segment and applies them to the log's
** state in memory.
**
** No record of a batch is applied until all checksums of the batch are
** verified. The rules that distinguish crashes from damage are in record.h. The
** caller may pass a segment several times, each time with more of its bytes.
** Replay then continues after the last batch that it has applied. */

#ifndef RAFT_WAL_RECOVERY_REPLAY_H
#define RAFT_WAL_RECOVERY_REPLAY_H

#include "wal/record.h"
#include "wal/recovery/contents.h"

struct wal_replay {
  struct wal_contents *contents;
  struct wal_identity identity; /* read from the first segment */
  uint64_t first;               /* number of the first segment */
  raft_index covered;           /* last index of the newest snapshot */
  /* The entries up to this index were in segments that have been removed, so a
  ** snapshot must cover them. The value is 0 if no segment was removed, or if a
  ** later RESET record discarded the whole log. */
  raft_index begins_after;
  uint64_t next_number;  /* expected number of the next batch */
  struct wal_place last; /* the last valid batch; size 0: none */
  struct raft_detail *detail;
  /* The following fields describe the current segment. */
  char name[WAL_NAME_BYTES];
  struct wal_segment_head head;
  uint64_t end;      /* offset after the last valid batch */
  const char *wrong; /* why the batch at 'end' is invalid, or NULL */
  uint64_t used;     /* offset after the last byte that is not 0 */
  uint64_t seen;     /* number of bytes passed so far; 0: start of a segment */
  uint64_t end_before; /* 'end' and 'wrong' of the previous segment */
  const char *wrong_before;
};

/* The bytes of a segment file that the caller has read so far, from offset 0.
** They include the whole segment header, unless the file is too short. */
struct wal_part {
  const uint8_t *data;
  size_t size;
  uint64_t file_size;
};

/* Replays segment 'number' as far as its bytes are available. Call it again
** with more bytes until the whole file was passed. If the segment contains no
** batch, replay->end is WAL_SECTOR afterwards. Returns RAFT_ECORRUPT if the
** segment is damaged or belongs to another log, RAFT_EUNSUPPORTED if it uses a
** format that this build cannot read, or RAFT_ENOMEM. replay->detail explains
** the error. */
int wal_replay_segment (struct wal_replay *replay, uint64_t number,
                        const struct wal_part *part);

/* Call after the last segment: if the oldest segments are missing, checks that
** the snapshot covers their entries. If it does not, returns RAFT_ECORRUPT and
** explains the error in replay->detail. */
int wal_replay_end (struct wal_replay *replay);

/* Reports that the current segment is damaged at offset replay->end. 'proof'
** says why an interrupted write cannot be the cause, and becomes part of the
** error message. Returns RAFT_ECORRUPT. */
int wal_replay_report_damage (struct wal_replay *replay, const char *proof);

#endif
