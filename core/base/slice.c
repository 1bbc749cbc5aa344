/* SPDX-License-Identifier: MIT
**
** slice.c - reference counting for blocks and slices. */

#include "base/slice.h"

#include <string.h>

#include "base/error.h"
#include "base/panic.h"

struct raft_block *raft_block_new (struct raft_memory *memory, size_t size) {
  struct raft_block *block;
  if (size > SIZE_MAX - sizeof *block) {
    return NULL;
  }
  block = raft_allocate (memory, sizeof *block + size);
  if (block != NULL) {
    block->memory = memory;
    block->size = size;
    block->owners = 1;
  }
  return block;
}

int raft_slice_copy (struct raft_memory *memory, const void *data,
                     size_t size, struct raft_slice *slice) {
  struct raft_block *block = raft_block_new (memory, size);
  if (block == NULL) {
    return RAFT_ENOMEM;
  }
  if (size > 0) {
    memcpy (block->bytes, data, size);
  }
  *slice = raft_slice_of (block, 0, size);
  return RAFT_OK;
}
