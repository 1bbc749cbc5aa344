/* SPDX-License-Identifier: MIT
**
** cache.h - the latest entries as bytes, by index.
**
** Invariant: the cache holds at least the entries that the engine regards as
**            cached. The engine decides when entries are truncated and when the
**            oldest may be dropped.
**
**   index   …  41  42  43  44  45
**              |-- count = 5 ---|      slot of i: i modulo capacity
**            first */

#ifndef RAFT_REPLICA_LOG_CACHE_H
#define RAFT_REPLICA_LOG_CACHE_H

#include "base/memory.h"
#include "base/slice.h"
#include "base/types.h"

struct replica_cache {
  struct raft_memory *memory;
  struct raft_slice *slots;
  size_t capacity;   /* a power of two, or 0 */
  raft_index first;  /* oldest cached index; if empty, the next index */
  size_t count;      /* number of entries */
  uint64_t bytes;    /* size of all entries */
};

/* Creates an empty cache. The first entry pushed gets the index 'first'. */
void replica_cache_init (struct replica_cache *cache,
                         struct raft_memory *memory, raft_index first);
void replica_cache_free (struct replica_cache *cache);

/* Reserves memory for 'count' more entries. Errors: RAFT_ENOMEM, and nothing
** has changed. */
int replica_cache_reserve (struct replica_cache *cache, size_t count);
/* Appends an entry and takes a new reference to it. The caller must have
** reserved a slot. */
void replica_cache_push (struct replica_cache *cache,
                         struct raft_slice entry);
/* Removes the entries with index 'from' or higher. The next entry pushed gets
** the index 'from'. */
void replica_cache_truncate (struct replica_cache *cache, raft_index from);
/* Removes all entries. The next entry pushed gets the index 'first'. */
void replica_cache_restart (struct replica_cache *cache, raft_index first);
/* Removes the entries before 'below'. */
void replica_cache_evict (struct replica_cache *cache, raft_index below);

bool replica_cache_has (const struct replica_cache *cache, raft_index index);
/* Returns the bytes of an entry, without a new reference; empty if it is not
** cached. */
struct raft_slice replica_cache_get (const struct replica_cache *cache,
                                     raft_index index);

#endif
