/* SPDX-License-Identifier: MIT
**
** pool.h - interns byte strings: each distinct string is stored once and
** identified by a number.
**
** Two strings are equal if and only if their numbers are. Numbers count from
** 0. The bytes of a string never move, so that pointers to them stay valid
** until raft_pool_free. */

#ifndef RAFT_BASE_POOL_H
#define RAFT_BASE_POOL_H

#include "base/memory.h"

struct raft_pool_entry {
  const uint8_t *data;
  uint32_t size; /* in bytes */
  uint32_t hash;
};

struct raft_pool {
  struct raft_memory *memory;
  struct raft_pool_entry *entries; /* indexed by string number */
  size_t count;
  size_t capacity;
  uint32_t *places; /* hash table of numbers; RAFT_POOL_NONE: free */
  size_t place_count;
  struct raft_pool_block *blocks; /* hold the strings, newest first */
  size_t used;                    /* bytes used in the newest block */
};

#define RAFT_POOL_NONE UINT32_MAX

void raft_pool_init (struct raft_pool *pool, struct raft_memory *memory);
void raft_pool_free (struct raft_pool *pool); /* the pool remains usable */

/* Sets *number to the number of a string, which is copied if it is new.
** 'data' may be NULL if 'size' is 0.
** Errors: RAFT_ENOMEM; RAFT_ETOO_LARGE if 'size' is UINT32_MAX or more. */
int raft_pool_add (struct raft_pool *pool, const void *data, size_t size,
                   uint32_t *number);

/* Returns the string with this number. */
const struct raft_pool_entry *raft_pool_get (const struct raft_pool *pool,
                                             uint32_t number);

#endif
