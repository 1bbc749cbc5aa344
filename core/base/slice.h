/* SPDX-License-Identifier: MIT
**
** slice.h - reference-counted byte blocks and slices of them.
**
** The bytes of a block must not change once a second slice refers to it. Only
** the member's own thread may change reference counts. The threads that access
** the disk or run the machine may read the bytes while the member's thread
** holds a reference. */

#ifndef RAFT_BASE_SLICE_H
#define RAFT_BASE_SLICE_H

#include "base/memory.h"
#include "base/panic.h"
#include "base/types.h"

struct raft_block {
  struct raft_memory *memory;
  size_t size; /* size of 'bytes' */
  size_t owners;
  uint8_t bytes[];
};

struct raft_slice {
  struct raft_block *block; /* NULL: empty, or not reference-counted */
  const uint8_t *data;
  size_t size;
};

/* Allocates a block of 'size' uninitialised bytes with one owner. Returns NULL
** if out of memory. */
struct raft_block *raft_block_new (struct raft_memory *memory, size_t size);
static inline void raft_block_retain (struct raft_block *block) {
  raft_assert (block->owners > 0);
  block->owners++;
}

/* Drops a reference, and frees the block if that reference was the last.
** Accepts NULL. */
static inline void raft_block_release (struct raft_block *block) {
  if (block == NULL) {
    return;
  }
  raft_assert (block->owners > 0);
  block->owners--;
  if (block->owners == 0) {
    raft_release (block->memory, block, sizeof *block + block->size);
  }
}

/* Returns a slice of 'block' without adding a reference. */
static inline struct raft_slice raft_slice_of (struct raft_block *block,
                                               size_t offset, size_t size) {
  struct raft_slice slice;
  raft_assert (offset <= block->size && size <= block->size - offset);
  slice.block = block;
  slice.data = block->bytes + offset;
  slice.size = size;
  return slice;
}

/* Returns a slice of memory that is not reference-counted. The caller keeps
** 'data' valid for as long as the slice is used. */
static inline struct raft_slice raft_slice_borrowed (const void *data,
                                                     size_t size) {
  struct raft_slice slice;
  slice.block = NULL;
  slice.data = data;
  slice.size = size;
  return slice;
}

/* Copies 'size' bytes into a new block. Errors: RAFT_ENOMEM. */
int raft_slice_copy (struct raft_memory *memory, const void *data,
                     size_t size, struct raft_slice *slice);
static inline struct raft_slice raft_slice_retain (struct raft_slice slice) {
  if (slice.block != NULL) {
    raft_block_retain (slice.block);
  }
  return slice;
}

/* Drops the slice's reference to its block, and leaves the slice empty. */
static inline void raft_slice_release (struct raft_slice *slice) {
  raft_block_release (slice->block);
  slice->block = NULL;
  slice->data = NULL;
  slice->size = 0;
}

#endif
