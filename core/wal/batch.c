/* SPDX-License-Identifier: MIT
**
** batch.c - records that are written together, and their encoding. */

#include "wal/batch.h"

#include <string.h>

#include "base/bytes.h"
#include "base/checksum.h"
#include "base/error.h"
#include "base/panic.h"
#include "wire/entry.h"

static const uint8_t zeros[WAL_SECTOR];

/* The checkpoint at the start of a segment has two fixed records, CHECKPOINT
** and CONFIGURATION, besides those about peers and process starts. */
#define CHECKPOINT_RECORDS 2
#define PEER_RECORDS 3 /* records per peer: PEER, PEER_START, PEER_BATCH */

struct wal_batch *wal_batch_new (struct raft_memory *memory) {
  struct wal_batch *batch = raft_allocate_zeroed (memory, sizeof *batch);
  if (batch != NULL) {
    batch->memory = memory;
  }
  return batch;
}

void wal_batch_clear (struct wal_batch *batch) {
  for (size_t i = 0; i < batch->record_count; i++) {
    raft_slice_release (&batch->records[i].body);
  }
  raft_slice_release (&batch->configuration);
  batch->next = NULL;
  batch->last_ticket = 0;
  batch->removes_entries = false;
  batch->record_count = 0;
  batch->joined_count = 0;
  batch->body_bytes = 0;
  batch->entry_count = 0;
  batch->slice_count = 0;
  memset (&batch->reserved, 0, sizeof batch->reserved);
}

void wal_batch_free (struct wal_batch *batch) {
  if (batch == NULL) {
    return;
  }
  wal_batch_clear (batch);
  raft_release (batch->memory, batch->records,
                batch->record_capacity * sizeof *batch->records);
  raft_release (batch->memory, batch->heads, batch->heads_capacity);
  raft_release (batch->memory, batch->slices,
                batch->slice_capacity * sizeof *batch->slices);
  raft_release (batch->memory, batch, sizeof *batch);
}

size_t wal_batch_others (const struct wal_contents *contents, size_t more) {
  return PEER_RECORDS * (contents->peer_count + more)
         + contents->start_count + 1;
}

int wal_batch_reserve (struct wal_batch *batch, size_t records,
                       size_t others) {
  size_t own = batch->record_count + records;
  size_t all = own + others + CHECKPOINT_RECORDS;
  void *array = batch->records;
  int status = raft_reserve (batch->memory, &array, &batch->record_capacity,
                             own, sizeof *batch->records);
  batch->records = array;
  if (status == RAFT_OK) {
    array = batch->heads;
    status = raft_reserve (batch->memory, &array, &batch->heads_capacity,
                           WAL_BATCH_HEAD + all * WAL_RECORD_HEAD, 1);
    batch->heads = array;
  }
  if (status == RAFT_OK) {
    /* One slice for each record body, plus three: one for all headers, one for
    ** the configuration that a segment's first batch repeats, and one for the
    ** padding. */
    array = batch->slices;
    status = raft_reserve (batch->memory, &array, &batch->slice_capacity,
                           own + 3, sizeof *batch->slices);
    batch->slices = array;
  }
  return status;
}

void wal_batch_add (struct wal_batch *batch, enum wal_record_kind kind,
                    uint64_t a, uint64_t b, struct raft_slice body) {
  struct wal_pending_record *pending = &batch->records[batch->record_count];
  raft_assert (batch->record_count < batch->record_capacity);
  raft_assert (body.size <= UINT32_MAX / 2);
  pending->record.kind = (uint8_t)kind;
  pending->record.size = (uint32_t)body.size;
  pending->record.a = a;
  pending->record.b = b;
  pending->record.checksum = 0;
  pending->body = raft_slice_retain (body);
  if (kind == WAL_ENTRIES && batch->record_count > 0
      && pending[-1].record.kind == WAL_ENTRIES) {
    raft_assert (a == pending[-1].record.a + 1);
    batch->joined_count++;
  }
  batch->removes_entries |= kind == WAL_TRUNCATE || kind == WAL_RESET;
  batch->record_count++;
  batch->body_bytes += body.size;
  if (kind == WAL_ENTRY || kind == WAL_ENTRIES) {
    batch->entry_count++;
  }
}

uint64_t wal_batch_used (const struct wal_batch *batch) {
  return WAL_BATCH_HEAD
         + (batch->record_count - batch->joined_count) * WAL_RECORD_HEAD
         + batch->body_bytes;
}

uint64_t wal_batch_size (const struct wal_batch *batch) {
  return wal_sectors (wal_batch_used (batch));
}

uint64_t wal_batch_size_with_checkpoint (
  const struct wal_batch *batch, const struct wal_contents *contents) {
  const struct wal_configuration *configuration
    = wal_contents_configuration (contents);
  uint64_t extra = (1 + contents->peer_count + contents->start_count)
                   * WAL_RECORD_HEAD;
  for (size_t i = 0; i < contents->peer_count; i++) {
    extra += contents->peers[i].noted.start != 0 ? 2 * WAL_RECORD_HEAD : 0;
  }
  if (configuration != NULL) {
    extra += WAL_RECORD_HEAD + configuration->entry.size;
  }
  return wal_sectors (wal_batch_used (batch) + extra);
}

/* ---- encoding ----------------------------------------------------------- */

struct sealing {
  struct wal_batch *batch;
  uint64_t salt;
  uint64_t empty;   /* checksum of an empty body */
  size_t count;     /* number of record headers written */
  uint64_t bytes;   /* total size of bodies */
};

static void seal_record_head (struct sealing *sealing,
                              const struct wal_record *record) {
  size_t at = WAL_BATCH_HEAD + sealing->count * WAL_RECORD_HEAD;
  raft_assert (at + WAL_RECORD_HEAD <= sealing->batch->heads_capacity);
  wal_record_encode (record, sealing->batch->heads + at);
  sealing->count++;
  sealing->bytes += record->size;
}

/* Merges consecutive entries, starting at records[first], into one record, and
** returns how many entries it merged. Entries that are adjacent in memory are
** also merged into one slice of the disk write. */
static size_t seal_run (struct sealing *sealing, size_t first) {
  struct wal_batch *batch = sealing->batch;
  struct raft_slice *slices = batch->slices + batch->slice_count;
  struct wal_record run
    = { .kind = WAL_ENTRIES, .a = batch->records[first].record.a };
  size_t count = 0;
  for (size_t i = first; i < batch->record_count
         && batch->records[i].record.kind == WAL_ENTRIES; i++) {
    struct raft_slice body = batch->records[i].body;
    if (count > 0 && slices[count - 1].block == body.block
        && slices[count - 1].data + slices[count - 1].size == body.data) {
      slices[count - 1].size += body.size;
    } else {
      raft_assert (batch->slice_count + count < batch->slice_capacity);
      slices[count++] = body;
    }
    raft_assert (body.size <= UINT32_MAX - run.size);
    run.size += (uint32_t)body.size;
    run.b++;
  }
  batch->slice_count += count;
  run.checksum = raft_checksum_slices (slices, count, sealing->salt);
  seal_record_head (sealing, &run);
  return (size_t)run.b;
}

static void seal_record (struct sealing *sealing, struct wal_record record,
                         struct raft_slice body) {
  struct wal_batch *batch = sealing->batch;
  record.checksum = raft_checksum (body.data, body.size, sealing->salt);
  seal_record_head (sealing, &record);
  if (body.size > 0) {
    raft_assert (batch->slice_count < batch->slice_capacity);
    batch->slices[batch->slice_count] = body;
    batch->slice_count++;
  }
}

static void seal_numbers (struct sealing *sealing, enum wal_record_kind kind,
                          uint64_t a, uint64_t b) {
  struct wal_record record = { .kind = (uint8_t)kind, .a = a, .b = b };
  record.checksum = sealing->empty;
  seal_record_head (sealing, &record);
}

static void seal_checkpoint (struct sealing *sealing,
                             struct wal_contents *contents) {
  const struct wal_configuration *configuration
    = wal_contents_configuration (contents);
  seal_numbers (sealing, WAL_CHECKPOINT, contents->last_index, 0);
  for (size_t i = 0; i < contents->peer_count; i++) {
    struct wal_peer *peer = &contents->peers[i];
    seal_numbers (sealing, WAL_PEER, peer->member, peer->incarnation);
    if (peer->noted.start != 0) {
      seal_numbers (sealing, WAL_PEER_START, peer->member, peer->noted.start);
      seal_numbers (sealing, WAL_PEER_BATCH, peer->member, peer->noted.batch);
      peer->stored = peer->noted;
    }
  }
  for (size_t i = 0; i < contents->start_count; i++) {
    seal_numbers (sealing, WAL_START, contents->starts[i].first,
                  contents->starts[i].number);
  }
  if (configuration != NULL) {
    struct wal_record record;
    memset (&record, 0, sizeof record);
    record.kind = configuration->is_from_snapshot ? WAL_MEMBERS
                                                : WAL_CONFIGURATION;
    record.size = (uint32_t)configuration->entry.size;
    record.a = configuration->index;
    record.b = raft_load_u64 (configuration->entry.data + 16);
    raft_slice_release (&sealing->batch->configuration);
    sealing->batch->configuration = raft_slice_retain (configuration->entry);
    seal_record (sealing, record, configuration->entry);
  }
}

/* Adds PEER_START and PEER_BATCH records for each peer that has reported a new
** position since this log last stored one. Adds at most 'count' records. */
static void seal_notes (struct sealing *sealing, size_t count,
                        struct wal_contents *contents) {
  size_t left = (sealing->batch->heads_capacity - WAL_BATCH_HEAD)
                  / WAL_RECORD_HEAD
                - sealing->count;
  left = count < left ? count : left;
  for (size_t i = 0; i < contents->peer_count && left >= 2; i++) {
    struct wal_peer *peer = &contents->peers[i];
    if (peer->noted.start != peer->stored.start) {
      seal_numbers (sealing, WAL_PEER_START, peer->member, peer->noted.start);
      left--;
    }
    if (peer->noted.batch != peer->stored.batch) {
      seal_numbers (sealing, WAL_PEER_BATCH, peer->member, peer->noted.batch);
      left--;
    }
    peer->stored = peer->noted;
  }
}

static void seal_head (const struct sealing *sealing, uint64_t number) {
  struct wal_batch *batch = sealing->batch;
  struct wal_batch_head head;
  head.number = number;
  head.size = (uint32_t)batch->sealed_size;
  head.record_count = (uint32_t)sealing->count;
  head.term = batch->term;
  head.vote = batch->vote;
  head.records_checksum
    = raft_checksum (batch->heads + WAL_BATCH_HEAD,
                     sealing->count * WAL_RECORD_HEAD, sealing->salt);
  wal_batch_head_encode (&head, sealing->salt, batch->heads);
}

void wal_batch_seal (struct wal_batch *batch,
                     const struct wal_batch_place *place,
                     struct wal_contents *contents) {
  struct sealing sealing = { .batch = batch };
  size_t heads_size;
  uint64_t used;
  sealing.salt = wal_batch_salt (place->salt, place->number, place->offset);
  sealing.empty = raft_checksum (zeros, 0, sealing.salt);
  batch->slice_count = 1;
  if (place->begins_segment) {
    seal_checkpoint (&sealing, contents);
  }
  for (size_t i = 0; i < batch->record_count; i++) {
    struct wal_record record = batch->records[i].record;
    if (record.kind == WAL_START) {
      record.a = place->number;
    }
    if (record.kind == WAL_ENTRIES) {
      i += seal_run (&sealing, i) - 1;
    } else {
      seal_record (&sealing, record, batch->records[i].body);
    }
  }
  if (!place->begins_segment) {
    seal_notes (&sealing, place->note_count, contents);
  }
  heads_size = WAL_BATCH_HEAD + sealing.count * WAL_RECORD_HEAD;
  used = heads_size + sealing.bytes;
  batch->sealed_size = wal_sectors (used);
  raft_assert (batch->sealed_size <= UINT32_MAX);
  /* The writer has chosen the segment by this estimate. */
  raft_assert (!place->begins_segment
               || batch->sealed_size
                    == wal_batch_size_with_checkpoint (batch, contents));
  batch->slices[0] = raft_slice_borrowed (batch->heads, heads_size);
  if (batch->sealed_size > used) {
    raft_assert (batch->slice_count < batch->slice_capacity);
    batch->slices[batch->slice_count]
      = raft_slice_borrowed (zeros, (size_t)(batch->sealed_size - used));
    batch->slice_count++;
  }
  seal_head (&sealing, place->number);
}

static void apply_entry (const struct wal_pending_record *pending,
                         const struct wal_place *place,
                         struct wal_contents *contents) {
  struct wal_new_entry entry;
  entry.index = pending->record.a;
  entry.term = pending->record.b;
  entry.time = 0; /* only recovery uses the times of entries */
  entry.is_configuration = pending->body.data[0] == RAFT_ENTRY_CONFIGURATION;
  entry.bytes = pending->body;
  wal_contents_append (contents, place, &entry);
}

void wal_batch_apply (const struct wal_batch *batch,
                      const struct wal_batch_place *place,
                      struct wal_contents *contents) {
  struct wal_place where
    = { 0, place->segment, place->offset, batch->sealed_size };
  contents->term = batch->term;
  contents->vote = batch->vote;
  for (size_t i = 0; i < batch->record_count; i++) {
    const struct wal_pending_record *pending = &batch->records[i];
    struct wal_peer peer = { .member = pending->record.a,
                             .incarnation = pending->record.b };
    struct wal_start start = { place->number, pending->record.b };
    switch (pending->record.kind) {
      case WAL_TRUNCATE:
        wal_contents_truncate (contents, pending->record.a);
        break;
      case WAL_RESET:
        wal_contents_reset (contents, pending->record.a, pending->record.b);
        break;
      case WAL_MEMBERS:
        wal_contents_configure (contents, pending->record.a, pending->body,
                                true);
        break;
      case WAL_ENTRY:
      case WAL_ENTRIES:
        apply_entry (pending, &where, contents);
        break;
      case WAL_PEER:
        wal_contents_peer (contents, &peer);
        break;
      case WAL_START: {
        bool is_next = wal_contents_start (contents, &start);
        raft_assert (is_next);
        break;
      }
      default:
        break; /* a WAL_RETIRED record matters only when the log is reopened */
    }
  }
}
