/* SPDX-License-Identifier: MIT
**
** pool.c - storing byte strings once; see pool.h.
**
** The strings are stored in blocks whose size doubles up to BLOCK_MOST, so that
** many short strings cost few allocations. */

#include "base/pool.h"

#include <string.h>

#include "base/checksum.h"
#include "base/error.h"
#include "base/panic.h"

/* initial number of hash table slots; must be a power of two */
#define PLACES_FIRST 64
#define BLOCK_FIRST 512 /* bytes */
#define BLOCK_MOST ((size_t)1 << 20)

struct raft_pool_block {
  struct raft_pool_block *next;
  size_t size; /* size of 'bytes' */
  uint8_t bytes[];
};

void raft_pool_init (struct raft_pool *pool, struct raft_memory *memory) {
  memset (pool, 0, sizeof *pool);
  pool->memory = memory;
}

void raft_pool_free (struct raft_pool *pool) {
  while (pool->blocks != NULL) {
    struct raft_pool_block *block = pool->blocks;
    pool->blocks = block->next;
    raft_release (pool->memory, block, sizeof *block + block->size);
  }
  raft_release (pool->memory, pool->entries,
                pool->capacity * sizeof *pool->entries);
  raft_release (pool->memory, pool->places,
                pool->place_count * sizeof *pool->places);
  raft_pool_init (pool, pool->memory);
}

/* Returns the hash table slot that holds the string, or the free slot where the
** string belongs. */
static size_t place_of (const struct raft_pool *pool, const void *data,
                        size_t size, uint32_t hash) {
  size_t mask = pool->place_count - 1;
  size_t place = hash & mask;
  for (;; place = (place + 1) & mask) {
    const struct raft_pool_entry *entry;
    if (pool->places[place] == RAFT_POOL_NONE) {
      return place;
    }
    entry = &pool->entries[pool->places[place]];
    if (entry->hash == hash && entry->size == size
        && (size == 0 || memcmp (entry->data, data, size) == 0)) {
      return place;
    }
  }
}

/* Grows the hash table if one more string would make it more than half full. */
static int reserve_place (struct raft_pool *pool) {
  size_t count = pool->place_count * 2;
  uint32_t *places;
  size_t i;
  if (pool->count * 2 < pool->place_count) {
    return RAFT_OK;
  }
  if (count == 0) {
    count = PLACES_FIRST;
  }
  places = raft_allocate (pool->memory, count * sizeof *places);
  if (places == NULL) {
    return RAFT_ENOMEM;
  }
  memset (places, 0xff, count * sizeof *places);
  for (i = 0; i < pool->count; i++) {
    size_t place = pool->entries[i].hash & (count - 1);
    while (places[place] != RAFT_POOL_NONE) {
      place = (place + 1) & (count - 1);
    }
    places[place] = (uint32_t)i;
  }
  raft_release (pool->memory, pool->places,
                pool->place_count * sizeof *places);
  pool->places = places;
  pool->place_count = count;
  return RAFT_OK;
}

/* Returns the address of 'size' free bytes in the newest block, or NULL if out
** of memory. The caller adds 'size' to pool->used. */
static uint8_t *reserve_bytes (struct raft_pool *pool, size_t size) {
  struct raft_pool_block *block = pool->blocks;
  if (block == NULL || block->size - pool->used < size) {
    size_t bytes = block == NULL ? BLOCK_FIRST : block->size * 2;
    bytes = bytes > BLOCK_MOST ? BLOCK_MOST : bytes;
    bytes = bytes < size ? size : bytes;
    block = raft_allocate (pool->memory, sizeof *block + bytes);
    if (block == NULL) {
      return NULL;
    }
    block->size = bytes;
    block->next = pool->blocks;
    pool->blocks = block;
    pool->used = 0;
  }
  return block->bytes + pool->used;
}

int raft_pool_add (struct raft_pool *pool, const void *data, size_t size,
                   uint32_t *number) {
  uint32_t hash = (uint32_t)raft_checksum (data, size, 0);
  struct raft_pool_entry *entry;
  uint8_t *bytes;
  size_t place;
  if (size >= UINT32_MAX) {
    return RAFT_ETOO_LARGE;
  }
  if (reserve_place (pool) != RAFT_OK
      || raft_reserve (pool->memory, (void **)&pool->entries, &pool->capacity,
                       pool->count + 1, sizeof *entry)
           != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  place = place_of (pool, data, size, hash);
  if (pool->places[place] != RAFT_POOL_NONE) {
    *number = pool->places[place];
    return RAFT_OK;
  }
  bytes = reserve_bytes (pool, size);
  if (bytes == NULL) {
    return RAFT_ENOMEM;
  }
  if (size > 0) {
    memcpy (bytes, data, size);
  }
  pool->used += size;
  entry = &pool->entries[pool->count];
  entry->data = bytes;
  entry->size = (uint32_t)size;
  entry->hash = hash;
  *number = (uint32_t)pool->count++;
  raft_assert (*number < RAFT_POOL_NONE);
  pool->places[place] = *number;
  return RAFT_OK;
}

const struct raft_pool_entry *raft_pool_get (const struct raft_pool *pool,
                                             uint32_t number) {
  raft_assert (number < pool->count);
  return &pool->entries[number];
}
