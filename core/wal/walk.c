/* SPDX-License-Identifier: MIT
**
** walk.c - reads the records of a verified batch in order. */

#include "wal/walk.h"

void wal_walk_begin (struct wal_walk *walk, const struct wal_batch_head *head,
                     const uint8_t *data) {
  walk->run.b = 0;
  walk->record.size = 0;
  walk->heads_read = 0;
  walk->heads = data + WAL_BATCH_HEAD;
  walk->head_count = head->record_count;
  walk->body = walk->heads + (size_t)head->record_count * WAL_RECORD_HEAD;
}

static void next_of_run (struct wal_walk *walk) {
  struct wal_record *run = &walk->run;
  struct wire_entry *entry = &walk->entry;
  walk->record = *run;
  if (run->b == 0
      || wire_entry_decode (walk->body, run->size, entry) != RAFT_OK
      || (run->b == 1) != (entry->size == run->size)) {
    run->b = 0;
    return;
  }
  walk->is_decoded = true;
  walk->record.kind = WAL_ENTRY;
  walk->record.size = (uint32_t)entry->size;
  walk->record.b = entry->term;
  run->size -= walk->record.size;
  run->a++;
  run->b--;
}

bool wal_walk_next (struct wal_walk *walk) {
  if (walk->run.b == 0 && walk->heads_read == walk->head_count) {
    return false;
  }
  walk->is_decoded = false;
  walk->body += walk->record.size;
  if (walk->run.b == 0) {
    walk->position = walk->heads_read++;
    wal_record_decode (walk->heads + (size_t)walk->position * WAL_RECORD_HEAD,
                       &walk->record);
    if (walk->record.kind != WAL_ENTRIES) {
      return true;
    }
    walk->run = walk->record;
  }
  next_of_run (walk);
  return true;
}

const struct wire_entry *wal_walk_entry (struct wal_walk *walk) {
  if (!walk->is_decoded) {
    walk->is_decoded = wire_entry_decode (walk->body, walk->record.size,
                                          &walk->entry) == RAFT_OK;
  }
  return walk->is_decoded ? &walk->entry : NULL;
}
