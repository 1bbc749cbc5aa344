/* SPDX-License-Identifier: MIT
**
** batch.h - records that are written together, and their encoding.
**
** The records are added in order and keep references to their bodies, which are
** never copied. wal_batch_seal then encodes ("seals") the batch as a list of
** slices for one disk write. Sealing cannot fail, because wal_batch_reserve
** reserves its memory before the records are added.
**
**   slices   | head, record heads | body | body | body | zeros |
**              'heads', owned       references           static */

#ifndef RAFT_WAL_BATCH_H
#define RAFT_WAL_BATCH_H

#include "base/memory.h"
#include "base/slice.h"
#include "wal/record.h"
#include "wal/recovery/contents.h"

struct wal_pending_record {
  struct wal_record record;
  struct raft_slice body; /* the batch owns this reference */
};

struct wal_batch {
  struct raft_memory *memory;
  struct wal_batch *next;
  /* The sequence number (ticket) of the last wal_write in this batch, or 0 if
  ** there is none. */
  uint64_t last_ticket;
  raft_term term;           /* term and vote of its last write */
  raft_id vote;
  /* The batch has records of this member, or changes the term or vote. Once
  ** such a batch is durable, wal_position returns its number. Records of the
  ** peers' positions do not count. */
  bool is_position;
  bool removes_entries; /* the batch has a TRUNCATE or RESET record */
  struct wal_pending_record *records;
  size_t record_count;
  /* Number of entries that need no record header of their own, because they
  ** share a WAL_ENTRIES record with the preceding entry. */
  size_t joined_count;
  size_t record_capacity;
  uint64_t body_bytes;
  uint32_t entry_count;
  /* Memory reserved in struct wal_contents for applying this batch. */
  struct wal_reservation reserved;
  uint8_t *heads;
  size_t heads_capacity;
  struct raft_slice *slices;
  size_t slice_count;
  size_t slice_capacity;
  /* If this is the first batch of a segment: the log's latest configuration
  ** entry, which such a batch repeats. The batch holds its own reference until
  ** the batch is written, because a truncation in the same batch may release
  ** the log's reference. */
  struct raft_slice configuration;
  uint64_t sealed_size; /* size on disk, in bytes */
};

/* The location of a batch on disk. */
struct wal_batch_place {
  uint64_t number;
  uint64_t segment;
  uint64_t offset;
  uint64_t salt;
  bool begins_segment; /* the batch starts with a checkpoint (record.h) */
  /* Maximum number of PEER_START and PEER_BATCH records (the positions of
  ** peers) that wal_batch_seal may add. The limit does not apply to the first
  ** batch of a segment, which has these records for all peers. */
  size_t note_count;
};

/* Returns an empty batch, or NULL if out of memory. */
struct wal_batch *wal_batch_new (struct raft_memory *memory);
void wal_batch_free (struct wal_batch *batch);
/* Removes all records but keeps the memory for reuse. */
void wal_batch_clear (struct wal_batch *batch);

/* Reserves memory for 'records' more records, and for the records that
** wal_batch_seal adds. 'others' is the result of wal_batch_others. Errors:
** RAFT_ENOMEM. */
int wal_batch_reserve (struct wal_batch *batch, size_t records,
                       size_t others);
/* Returns how many records about peers and process starts wal_batch_seal may
** add. 'more' is the number of new peers that may be recorded before
** wal_batch_seal is called. */
size_t wal_batch_others (const struct wal_contents *contents, size_t more);

/* Adds a record and a reference to its body. 'a' and 'b' are the two numbers of
** the record header (record.h). Call wal_batch_reserve first. For an entry in
** stored format 2, pass the kind WAL_ENTRIES with the same arguments as for
** WAL_ENTRY. wal_batch_seal merges consecutive entries of that kind into one
** record. */
void wal_batch_add (struct wal_batch *batch, enum wal_record_kind kind,
                    uint64_t a, uint64_t b, struct raft_slice body);

/* Returns the size of the batch's headers and bodies, without padding. */
uint64_t wal_batch_used (const struct wal_batch *batch);
/* These functions return the size of the batch on disk. The second function
** includes the checkpoint: a summary of the log's state, 'contents', with which
** the first batch of a segment begins. */
uint64_t wal_batch_size (const struct wal_batch *batch);
uint64_t wal_batch_size_with_checkpoint (const struct wal_batch *batch,
                                         const struct wal_contents *contents);

/* Encodes the batch for writing at 'place'. 'contents' is the state of the log
** before the batch. As far as space allows, adds records for the new positions
** that peers have reported, and updates those peers' field 'stored' in
** 'contents'. */
void wal_batch_seal (struct wal_batch *batch,
                     const struct wal_batch_place *place,
                     struct wal_contents *contents);

/* Updates 'contents', the log's state in memory, with the records of an encoded
** batch. The caller must have called wal_contents_reserve. */
void wal_batch_apply (const struct wal_batch *batch,
                      const struct wal_batch_place *place,
                      struct wal_contents *contents);

#endif
