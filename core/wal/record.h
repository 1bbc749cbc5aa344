/* SPDX-License-Identifier: MIT
**
** record.h - the file format of the log, version 1, and its encoding. This
** comment is the specification.
**
** A directory contains segments "log-0000000001", "log-0000000002", … without
** gaps. The oldest ones may have been removed if a snapshot covers them. The
** file "log-new" is a segment that is being created; recovery deletes it. The
** empty file "recovery-unfinished" marks a directory that is being created from
** another one (recover/recover.h). The log in a marked directory is incomplete
** and must not be used. The marker is created before the first segment, and
** removed when the directory is complete.
**
** The file "log-moved" is the first segment, with only its first batch, while
** recovery renames it. The next recovery renames it back if there is no other
** segment, or only segment 2 and no snapshot. It leaves the file alone if there
** is only segment 2 and a snapshot, and deletes it otherwise.
**
** All numbers are little-endian. A sector is 512 bytes.
**
** A segment is a file of fixed length: a header of one sector, batches that
** start at sector boundaries, and zeros.
**
**   | head | batch 17    | batch 18 | batch 19 (mark) | 0 0 0 0 0 0 … |
**   0     512                                               'size' bytes
**
**   header, 512 bytes
**   offset  size  field
**        0     8  magic           "luaraft" and a zero byte
**        8     4  format version  1
**       12     4  feature bits    0; a reader refuses unknown bits
**       16     8  cluster
**       24     8  member
**       32     8  incarnation
**       40     8  segment number  as in the name, from 1
**       48     8  size            of the file in bytes, a multiple of 512
**       56     8  salt            random
**       64   440  reserved        0
**      504     8  checksum        of bytes 0 … 503, salted with WAL_HEAD_SALT;
**                                 at this offset in every version
**
** The header is written and synced while the file is still named "log-new".
**
**   batch: header, record headers, bodies in that order, zeros up to a sector
**        0     4  magic           "BATC"
**        4     4  size            in bytes with padding, a multiple of 512
**        8     8  number          from 1, increasing by 1 across segments
**       16     8  term            current term after the batch
**       24     8  vote            in that term, 0 for none
**       32     4  record count
**       36     4  reserved        0
**       40     8  records' checksum  of all record headers
**       48     8  reserved        0
**       56     8  checksum        of bytes 0 … 55
**
**   record header, 32 bytes
**        0     1  kind            enum wal_record_kind; unknown kinds below
**                                 128 are errors, others are skipped
**        1     3  reserved        0
**        4     4  size            of the body in bytes
**        8     8  a               see below
**       16     8  b
**       24     8  checksum        of the body
**
**   kind            a                   b            body
**   1 CHECKPOINT    last index          0            -
**   2 PEER          member              incarnation  -
**   3 CONFIGURATION index               term         a copy of that entry
**   4 TRUNCATE      first removed index 0            -
**   5 ENTRY         index               term         the entry (wire/entry.h)
**   6 RESET         index               its term     -
**   7 RETIRED       member              batch        -
**   8 ENTRIES       first index         count        entries in format 2
** 128 MEMBERS       index               1            like CONFIGURATION
** 129 START         its first batch     start number -
** 130 PEER_START    member              start number -
** 131 PEER_BATCH    member              batch        -
**
** The first batch of a segment starts with a checkpoint. This is a CHECKPOINT
** record, and one PEER for each peer whose incarnation (the random id of its
** directory) is known. It also has the most recent START records and the
** positions of peers (see below). Except in the very first segment, it has the
** latest configuration too, as CONFIGURATION or MEMBERS. Together with the term
** and vote in the batch header, the checkpoint contains everything that is
** needed from earlier segments besides their entries. These segments can
** therefore be removed, oldest first, once a snapshot covers their entries.
**
** ENTRIES holds consecutive entries back to back. It is the only kind of record
** that stored format 2 adds, and it may follow records of other kinds in the
** same batch. Its checksum is computed as for any other record. A release
** without format 2 can therefore verify the batch, and reports an unsupported
** kind of record instead of damage or an incomplete batch.
**
** RESET empties the log after a snapshot was installed. The snapshot covers the
** entries up to 'index', and the log continues after that index. (Earlier
** releases wrote 0 as that entry's term.) RESET also discards the log's
** configurations, since the snapshot contains the latest one. MEMBERS stores a
** copy of the snapshot's configuration in case the snapshot gets damaged. The
** copy is encoded as an entry of term 1, because its original term is unknown.
**
** A batch without records stores a new term and vote. If such a batch only
** repeats the term and vote of the previous batch, it is called a mark. A mark
** proves to recovery that the previous batch was durable. A batch whose only
** records are PEER_START and PEER_BATCH also counts as a mark.
**
** START, PEER_START, PEER_BATCH and RETIRED serve to detect a directory that
** was replaced by an older copy. Each time a process starts, it writes a random
** id, its start number, in a START record. A start number and a batch number
** together form a position, which says which process wrote which batch. Members
** include the position of their last synced batch in their messages, and store
** the newest position of each peer. When a peer reports a new position, this
** log adds a PEER_BATCH record to its next batch, preceded by PEER_START if the
** peer's start number has changed too. If a peer remembers a position of this
** log that the log has no trace of, the member writes a RETIRED record with
** that peer's id and the missing batch number. From then on, recovery refuses
** to open the log.
**
** All checksums of a batch are salted with wal_batch_salt, which combines the
** random salt of the segment with the number and the file offset of the batch.
** Data that looks like a batch, such as a copy of an old batch inside a
** payload, is therefore not mistaken for one.
**
** Recovery distinguishes crashes from damage:
** - A batch is written only after the sync of the previous batch has returned.
**   A valid batch header therefore proves that all batches before it were
**   durable.
** - If a valid batch header follows an invalid batch, in the same or in a later
**   segment, the invalid batch was damaged after it had become durable. A
**   segment that is shorter than its header says is damaged too. In both cases
**   recovery refuses the log with RAFT_ECORRUPT.
** - An invalid batch with no sign of having been durable is assumed to be a
**   write that a crash interrupted, and is removed.
**
** Sources: LogCabin Storage/SegmentedLog.h; SQLite wal.c; Alagappan et al.,
** "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018. */

#ifndef RAFT_WAL_RECORD_H
#define RAFT_WAL_RECORD_H

#include "base/bytes.h"
#include "base/error.h"
#include "base/types.h"
#include "wal/wal.h"

#define WAL_SECTOR 512
#define WAL_FORMAT_VERSION 1
#define WAL_FEATURES 0
/* Identifies a file as a log segment. A zero byte follows it in the file. */
#define WAL_MAGIC "luaraft"
#define WAL_BATCH_MAGIC 0x43544142u
#define WAL_HEAD_SALT 0x6c75617261667431u

#define WAL_BATCH_HEAD 64  /* in bytes */
#define WAL_RECORD_HEAD 32 /* in bytes */

/* Highest index at which the entries of a log may start. A real log never gets
** this far, so a file with a higher index is treated as damaged. Half of the
** index range lies above this limit, so calculations with indexes cannot
** overflow. */
#define WAL_BASE_MAX (RAFT_INDEX_MAX / 2)

#define WAL_NAME_NEW "log-new"
#define WAL_NAME_MOVED "log-moved"
#define WAL_NAME_UNFINISHED "recovery-unfinished"
/* The file that uv/disk/remote_lock.c locks if the directory is on a network
** file system. A directory that contains only this file counts as empty. */
#define WAL_NAME_LOCK "lock"
#define WAL_NAME_PREFIX "log-"
#define WAL_NAME_DIGITS 10
#define WAL_NAME_BYTES 24 /* maximum length of a name with its final zero */
#define WAL_UNFINISHED \
  WAL_NAME_UNFINISHED ": a recovery into this directory was not finished: " \
  "remove the directory and recover again"

enum wal_record_kind {
  WAL_CHECKPOINT = 1,
  WAL_PEER = 2,
  WAL_CONFIGURATION = 3,
  WAL_TRUNCATE = 4,
  WAL_ENTRY = 5,
  WAL_RESET = 6,
  WAL_RETIRED = 7,
  WAL_ENTRIES = 8,
  WAL_MEMBERS = 128,
  WAL_START = 129,
  WAL_PEER_START = 130,
  WAL_PEER_BATCH = 131
};
/* Readers skip a record of an unknown kind if the kind is at least this number.
** An unknown kind below it is an error. */
#define WAL_MUST_UNDERSTAND 128

struct wal_segment_head {
  struct wal_identity identity;
  uint64_t number;
  uint64_t size;
  uint64_t salt;
};

struct wal_batch_head {
  uint64_t number;
  uint32_t size; /* in bytes, with padding */
  uint32_t record_count;
  raft_term term;
  raft_id vote;
  uint64_t records_checksum;
};

struct wal_record {
  uint8_t kind;
  uint32_t size;
  uint64_t a;
  uint64_t b;
  uint64_t checksum; /* checksum of the body */
};

/* Bytes of a segment, with the file offset and salt that are needed to verify
** them. */
struct wal_bytes {
  const uint8_t *data;
  size_t size;
  uint64_t offset; /* offset of data[0] in the file */
  uint64_t salt;   /* salt of the segment */
};

/* Writes the name of a segment, such as "log-0000000042", to 'name', which
** must have WAL_NAME_BYTES bytes. */
void wal_segment_name (uint64_t number, char *name);
/* Returns the segment number in a file name, or 0 if the name is not that of a
** segment. */
uint64_t wal_segment_number (const char *name);

/* Encodes a segment header into one sector. */
void wal_segment_head_encode (const struct wal_segment_head *head,
                              uint8_t *sector);
/* Decodes and verifies a header. 'name' is used in messages. Returns
** RAFT_ECORRUPT if the header is too short or has a wrong magic or checksum,
** and RAFT_EUNSUPPORTED if its version or a feature is unknown. *detail
** explains the error. */
int wal_segment_head_decode (const uint8_t *data, size_t size,
                             const char *name, struct wal_segment_head *head,
                             struct raft_detail *detail);

/* Returns the salt for the checksums of batch 'number', which lies at 'offset'
** in a segment whose own salt is 'salt'. */
uint64_t wal_batch_salt (uint64_t salt, uint64_t number, uint64_t offset);

void wal_batch_head_encode (const struct wal_batch_head *head, uint64_t salt,
                            uint8_t *bytes);
/* Decodes the batch header at file offset 'at'. Returns false if there is no
** valid one. Does not verify the records. */
bool wal_batch_head_decode (const struct wal_bytes *bytes, uint64_t at,
                            struct wal_batch_head *head);

void wal_record_encode (const struct wal_record *record, uint8_t *bytes);
static inline void wal_record_decode (const uint8_t *bytes,
                                      struct wal_record *record) {
  record->kind = bytes[0];
  record->size = raft_load_u32 (bytes + 4);
  record->a = raft_load_u64 (bytes + 8);
  record->b = raft_load_u64 (bytes + 16);
  record->checksum = raft_load_u64 (bytes + 24);
}

/* Verifies the records and bodies of the batch at file offset 'at', whose
** decoded header is 'head'. Returns NULL if they are valid, or else a short
** description of the error. */
const char *wal_batch_check (const struct wal_bytes *bytes, uint64_t at,
                             const struct wal_batch_head *head);

/* Looks for proof that batch 'number' was durable: a valid batch header with a
** higher number, in any sector from offset 'at' on. Returns the offset of the
** first such header, or 0 if there is none. */
uint64_t wal_find_proof (const struct wal_bytes *bytes, uint64_t at,
                         uint64_t number);

/* Rounds a size in bytes up to a multiple of the sector size. */
static inline uint64_t wal_sectors (uint64_t size) {
  return (size + WAL_SECTOR - 1) / WAL_SECTOR * WAL_SECTOR;
}

#endif
