/* SPDX-License-Identifier: MIT
**
** log.h - the engine's view of the log: the terms of all entries, the metadata
** of the latest ones, and which of them are durable.
**
**   index     1   2   3   4   5   6   7   8   9
**   term      1   1   1   2   2   2   2   4   4    runs: (1,1) (4,2) (8,4)
**                         |-- cached ---------|
**                     first_cached           last
**             |-- durable ------|-- writing --|
**                             stable
**
** Terms are stored as runs: one element for consecutive entries of the same
** term. Entries up to 'base' are committed and covered by a snapshot; only the
** term of 'base' itself is still known.
**
** Invariant: base <= stable <= last; first_cached <= last + 1; all entries
** that are not durable are cached.
**
** Several writes may be pending at once (Diss. 10.2.1). If an entry is
** truncated and replaced while its write is pending, the new entry becomes
** durable only with its own write, not with the write of the old entry (the
** "append aba race" of etcd/raft). Truncating the log therefore also lowers the
** last index that a pending write will make durable (raft_log_write.last). */

#ifndef RAFT_RAFT_LOG_H
#define RAFT_RAFT_LOG_H

#include "raft/raft.h"

struct raft_log_write {
  uint64_t ticket;
  raft_index last; /* last index that this write makes durable */
  raft_term term;  /* the term and vote that are written */
  raft_id vote;
};

struct raft_log {
  struct raft_memory *memory;
  struct raft_term_run *runs;
  size_t run_count;
  size_t run_capacity;
  /* Ring buffer: entry i is in slot i % cache_capacity. */
  struct raft_entry *cache;
  size_t cache_capacity;          /* a power of two, or 0 */
  raft_index base;               /* entries up to here are compacted; 0: none */
  raft_term base_term;
  raft_index first_cached;
  raft_index last;
  raft_index stable;
  uint64_t cached_bytes;
  struct raft_log_write *writes; /* pending writes, oldest first */
  size_t write_count;
  size_t write_capacity;
  /* Ticket (sequence number) of the newest write; 0: none. */
  uint64_t ticket;
  /* All writes up to this ticket are durable. */
  uint64_t ticket_done;
};

/* Initialises the log with the recovered state. Errors: RAFT_ENOMEM. */
int raft_log_init (struct raft_log *log, struct raft_memory *memory,
                   const struct raft_recovered *recovered);
void raft_log_free (struct raft_log *log);
int raft_log_copy (const struct raft_log *log, struct raft_memory *memory,
                   struct raft_log *copy);

/* Reserves memory for 'entries' more entries, 'runs' more changes of term and
** one more pending disk write. Errors: RAFT_ENOMEM. On error, the log is
** unchanged. */
int raft_log_reserve (struct raft_log *log, size_t entries, size_t runs);

/* Gets the term of an entry. Index 0 has term 0.
** Errors: RAFT_ENOT_FOUND if 'index' is below 'base' or after the last
** entry. */
int raft_log_term (const struct raft_log *log, raft_index index,
                   raft_term *term);
/* Returns the term of an entry that must exist. */
raft_term raft_log_term_at (const struct raft_log *log, raft_index index);
static inline raft_term raft_log_last_term (const struct raft_log *log) {
  return log->run_count == 0 ? log->base_term
                             : log->runs[log->run_count - 1].term;
}

/* Returns whether a log that ends with an entry of this index and term is at
** least as up to date as this log (Paper 5.4.1). */
bool raft_log_permits_vote (const struct raft_log *log, raft_index index,
                            raft_term term);
/* Returns the last index up to 'index' whose term is at most 'term'. Callers
** use this to find where another member's log may match this log. The term of
** an index up to 'base' is not checked: those entries are committed, so they
** are the same on all members. */
raft_index raft_log_find (const struct raft_log *log, raft_index index,
                          raft_term term);
bool raft_log_is_cached (const struct raft_log *log, raft_index index);
const struct raft_entry *raft_log_entry (const struct raft_log *log,
                                         raft_index index);
/* Returns how many of the cached entries 'first' to 'last' fit into the limits
** of 'max_entries' entries and *bytes bytes. Entry 'first' is always included,
** even if it exceeds *bytes. Sets *bytes to the total size of the included
** entries. */
uint32_t raft_log_page (const struct raft_log *log, raft_index first,
                        raft_index last, uint64_t max_entries,
                        uint64_t *bytes);

/* Appends an entry. The caller must have called raft_log_reserve. */
void raft_log_append (struct raft_log *log, const struct raft_entry *entry);
/* Removes all entries from 'first' on. */
void raft_log_truncate (struct raft_log *log, raft_index first);
/* Records the start of a disk write that covers the term, the vote and all
** current entries. Returns the write's sequence number, called its ticket. */
uint64_t raft_log_write_begin (struct raft_log *log, raft_term term,
                               raft_id vote);
/* Copies to *newest the newest pending write whose ticket is at most 'ticket'.
** Returns false if there is none. */
bool raft_log_write_covers (const struct raft_log *log, uint64_t ticket,
                            struct raft_log_write *newest);
/* Records that all writes up to 'ticket' are durable, and copies the newest of
** them to *done. Returns false if they were already known to be durable. */
bool raft_log_write_end (struct raft_log *log, uint64_t ticket,
                         struct raft_log_write *done);
/* Evicts the oldest cached entries until at most 'bytes' bytes remain. Entries
** that come after index 'limit' or are not durable are never evicted. */
void raft_log_evict (struct raft_log *log, raft_index limit, uint64_t bytes);

/* Removes all entries up to 'index', which must be durable, because a snapshot
** covers them. */
void raft_log_compact (struct raft_log *log, raft_index index);
/* Like raft_log_compact, but the caller supplies the term of the entry at
** 'index', because the log may not know it. */
void raft_log_compact_with_term (struct raft_log *log, raft_index index,
                                 raft_term term);
/* Replaces the whole log by a snapshot whose last entry has this index and
** term. The next entry gets the index 'index' + 1. */
void raft_log_reset (struct raft_log *log, raft_index index, raft_term term);

#endif
