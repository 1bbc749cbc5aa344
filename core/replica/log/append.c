/* SPDX-License-Identifier: MIT
**
** append.c - appends, receives, writes and sends log entries. */

#include <string.h>

#include "base/checksum.h"
#include "replica/inside.h"
#include "replica/log/inside.h"

static int reserve_slices (struct replica *replica, size_t count) {
  void *array = replica->log->slices;
  int status = raft_reserve (replica->memory, &array,
                             &replica->log->slice_capacity, count,
                             sizeof *replica->log->slices);
  replica->log->slices = array;
  return status;
}

/* ---- the cache --------------------------------------------------------- */

int replica_log_reserve (struct replica *replica, size_t count) {
  return replica_cache_reserve (&replica->log->cache, count);
}

void replica_log_push (struct replica *replica, struct raft_slice entry) {
  struct replica_log *log = replica->log;
  replica_cache_push (&log->cache, entry);
  log->last = log->cache.first + log->cache.count - 1;
}

struct raft_slice replica_log_cached (const struct replica *replica,
                                      raft_index index) {
  return replica_cache_get (&replica->log->cache, index);
}

bool replica_log_is_cache_full (const struct replica *replica) {
  return replica->log->cache.bytes > replica->options.limits.cached_bytes
         || replica->log->cache.count > RAFT_CACHED_APPLIED_MAX;
}

void replica_log_evict (struct replica *replica, raft_index below) {
  replica_cache_evict (&replica->log->cache, below);
}

/* ---- entries created by this leader ------------------------------------ */

int replica_log_reserve_noop (struct replica *replica) {
  struct replica_log *log = replica->log;
  if (log->noop == NULL) {
    log->noop = raft_block_new (replica->memory, WIRE_ENTRY_HEAD);
    if (log->noop == NULL) {
      return RAFT_ENOMEM;
    }
  }
  return replica_cache_reserve (&log->cache, 1);
}

void replica_log_append_noop (struct replica *replica,
                              const struct raft_effect *effect) {
  struct wire_entry entry;
  replica_fill_entry (replica, effect, 0, &entry);
  entry.kind = RAFT_ENTRY_NOOP;
  entry.payload_checksum = raft_checksum (NULL, 0, 0);
  wire_entry_encode (&entry, replica->log->noop->bytes);
  replica_log_push (replica,
                    raft_slice_of (replica->log->noop, 0, WIRE_ENTRY_HEAD));
  raft_block_release (replica->log->noop);
  replica->log->noop = NULL;
}

/* ---- entries from the leader ------------------------------------------- */

/* Copies the message's entries into one memory block, which the entry cache
** then references without another copy. */
int replica_log_receive (struct replica *replica,
                         const struct wire_message *message) {
  uint32_t count = message->message.as.append.entry_count;
  struct raft_block *block;
  size_t size = 0;
  uint32_t i;
  int status = reserve_slices (replica, count);
  if (status == RAFT_OK) {
    status = replica_cache_reserve (&replica->log->cache, count);
  }
  if (status != RAFT_OK) {
    return status;
  }
  for (i = 0; i < count; i++) {
    size += message->entry_bytes[i].size;
  }
  block = raft_block_new (replica->memory, size);
  if (block == NULL) {
    return RAFT_ENOMEM;
  }
  size = 0;
  for (i = 0; i < count; i++) {
    struct wire_view bytes = message->entry_bytes[i];
    memcpy (block->bytes + size, bytes.data, bytes.size);
    replica->log->slices[i] = raft_slice_of (block, size, bytes.size);
    size += bytes.size;
  }
  replica->log->incoming = block;
  replica->log->incoming_decoded = message->message.as.append.entries;
  replica->log->incoming_first = message->message.as.append.previous_index + 1;
  replica->log->incoming_count = count;
  return RAFT_OK;
}

void replica_log_received (struct replica *replica) {
  raft_block_release (replica->log->incoming);
  replica->log->incoming = NULL;
  replica->log->incoming_count = 0;
}

/* ---- writing entries --------------------------------------------------- */

bool replica_log_is_incoming (const struct replica *replica, raft_index first,
                              uint32_t count) {
  const struct replica_log *log = replica->log;
  return first != 0
         && (log->last + 1 != first + count || log->incoming_count > 0);
}

void replica_log_accept (struct replica *replica, raft_index first,
                         uint32_t count) {
  struct replica_log *log = replica->log;
  replica_cache_truncate (&log->cache, first);
  for (raft_index i = first; i < first + count; i++) {
    raft_assert (i >= log->incoming_first
                 && i < log->incoming_first + log->incoming_count);
    replica_cache_push (&log->cache, log->slices[i - log->incoming_first]);
  }
  log->last = first + count - 1;
}

static int write_entries (struct replica *replica, struct wal_write *write) {
  uint32_t i;
  if (reserve_slices (replica, write->count) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  for (i = 0; i < write->count; i++) {
    raft_assert (replica_cache_has (&replica->log->cache, write->first + i));
    replica->log->slices[i]
      = replica_cache_get (&replica->log->cache, write->first + i);
  }
  write->entries = replica->log->slices;
  return RAFT_OK;
}

void replica_log_persist (struct replica *replica,
                             const struct raft_effect *effect) {
  struct wal_write write;
  int status = RAFT_OK;
  raft_zero (&write, sizeof write);
  write.term = effect->as.persist.term;
  write.vote = effect->as.persist.vote;
  write.first = effect->as.persist.first;
  write.count = effect->as.persist.count;
  raft_assert (replica_engine_ticket (replica->log, replica->log->ticket + 1)
               == effect->as.persist.ticket);
  if (write.first != 0) {
    raft_assert (replica->log->cache.first + replica->log->cache.count
                 == replica->log->last + 1);
    if (replica->log->incoming_count > 0) {
      write.decoded = replica->log->incoming_decoded
                      + (write.first - replica->log->incoming_first);
    }
    status = write_entries (replica, &write);
  }
  if (status == RAFT_OK) {
    status = replica_log_write (replica, &write);
  }
  if (status != RAFT_OK) {
    replica_stop (replica, status, "out of memory for a write of the log");
    return;
  }
}

/* ---- sending entries --------------------------------------------------- */

int replica_log_entries (struct replica *replica,
                         const struct raft_message_append *append,
                         uint64_t ticket, const struct raft_slice **entries) {
  raft_index first = append->previous_index + 1;
  struct replica_load *load = NULL;
  uint32_t i;
  int status = reserve_slices (replica, append->entry_count);
  if (status != RAFT_OK) {
    return status;
  }
  if (ticket != 0) {
    load = replica_load_find (replica, ticket);
    raft_assert (load != NULL && first >= load->wal.first
                 && first + append->entry_count
                      <= load->wal.first + load->wal.loaded);
  }
  for (i = 0; i < append->entry_count; i++) {
    if (load != NULL) {
      replica->log->slices[i] = load->wal.entries[first + i - load->wal.first];
    } else {
      raft_assert (replica_cache_has (&replica->log->cache, first + i));
      replica->log->slices[i] = replica_cache_get (&replica->log->cache,
                                                   first + i);
    }
  }
  *entries = replica->log->slices;
  return RAFT_OK;
}
