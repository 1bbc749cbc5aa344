/* SPDX-License-Identifier: MIT
**
** walk.h - reads the records of a verified batch in order.
**
** On disk, an ENTRIES record holds several entries (record.h). The walk
** presents it as one ENTRY record per entry, so callers need not know the
** stored format. A caller sees the kind ENTRIES only if such a record is
** invalid: its body does not hold the entries that its header announces. */

#ifndef RAFT_WAL_WALK_H
#define RAFT_WAL_WALK_H

#include "wal/record.h"
#include "wire/entry.h"

struct wal_walk {
  struct wal_record record; /* the current record */
  const uint8_t *body;      /* body of that record */
  /* Number of the record's header in the batch, from 0. */
  uint32_t position;
  const uint8_t *heads;
  uint32_t head_count;
  uint32_t heads_read;
  struct wal_record run;    /* the unread part of an ENTRIES record */
  struct wire_entry entry;
  bool is_decoded;          /* 'entry' holds the decoded current record */
};

/* 'data' is the first byte of a batch that has passed wal_batch_check. */
void wal_walk_begin (struct wal_walk *walk, const struct wal_batch_head *head,
                     const uint8_t *data);
/* Moves to the first or next record. Returns false after the last. */
bool wal_walk_next (struct wal_walk *walk);
/* Returns the entry of the current record, which must be of kind ENTRY, or NULL
** if it cannot be decoded. The result is valid until the next call of
** wal_walk_next. */
const struct wire_entry *wal_walk_entry (struct wal_walk *walk);

#endif
