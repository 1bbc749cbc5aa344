/* SPDX-License-Identifier: MIT
**
** chunk.h - allocates many small slices from a few large blocks.
**
** Replies, requests and queries are small and frequent. Allocating them from a
** shared block costs one allocation per block instead of one per slice.
**
** Invariant: a range of the block is not used again while any slice of that
** block exists. Once all slices have been released, allocation starts again at
** the beginning of the block. */

#ifndef RAFT_BASE_CHUNK_H
#define RAFT_BASE_CHUNK_H

#include "base/memory.h"
#include "base/slice.h"

/* A block of this size holds about 100 small replies. A block cannot be freed
** while any slice of it is in use, so with larger blocks one long-lived slice
** would waste more memory. */
#define RAFT_CHUNK_BYTES 16384

struct raft_chunk {
  struct raft_memory *memory;
  struct raft_block *block; /* NULL before the first allocation */
  size_t used;              /* bytes of 'block' that are allocated */
};

void raft_chunk_init (struct raft_chunk *chunk, struct raft_memory *memory);
void raft_chunk_free (struct raft_chunk *chunk); /* the chunk stays usable */

/* Copies 'size' bytes and sets *slice to the copy. The caller must release the
** slice. Data larger than a quarter of RAFT_CHUNK_BYTES gets its own block.
** Errors: RAFT_ENOMEM. */
int raft_chunk_copy (struct raft_chunk *chunk, const void *data, size_t size,
                     struct raft_slice *slice);

#endif
