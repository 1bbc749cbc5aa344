/* SPDX-License-Identifier: MIT
**
** large.h - the blocks of a heap (heap.h) that are too large for its pages, and
** so come straight from its source (source.h).
**
** Each block has a header that links the block into a list, so that the heap
** can visit all memory of a Lua state after the process has forked for a
** snapshot. */

#ifndef RAFT_BINDINGS_MACHINE_MEMORY_LARGE_H
#define RAFT_BINDINGS_MACHINE_MEMORY_LARGE_H

#include "bindings/machine/memory/source.h"

#define HUGE_PAGE_BYTES ((size_t)2 * 1024 * 1024)
#define SYSTEM_PAGE_BYTES ((size_t)4096) /* no system has smaller pages */
/* Blocks of at least this size are called giant, and have their own list. */
#define LARGE_GIANT_BYTES ((size_t)1024 * 1024)

struct large_list {
  struct large_head *first;  /* the newest block */
  /* where machine_large_unshare continues, or NULL */
  struct large_head *shared;
  size_t shared_at;          /* offset in that block */
};

/* A zeroed struct is valid and has no blocks. */
struct large_blocks {
  struct heap_source source; /* of these blocks, and of the heap's chunks */
  struct large_list ordinary;
  struct large_list giant; /* kept apart so that searching them is fast */
  struct large_head *kept; /* see machine_large_keep */
  size_t pages; /* pages that machine_large_unshare writes to after a fork */
  size_t bytes, peak_bytes; /* total size of the blocks: now, and at most */
};

/* Like realloc, for a 'size' above 0. Stores 'epoch' in the block's header, so
** that the heap can tell whether the block is older than the current
** snapshot. */
void *machine_large_resize (struct large_blocks *blocks, void *block,
                            size_t size, uint32_t epoch);
void machine_large_free (struct large_blocks *blocks, void *block);
/* Like machine_large_free, but all bytes of the block stay as they are until
** machine_large_free_kept frees it. That function frees one such block, or
** returns false if there is none. */
void machine_large_keep (struct large_blocks *blocks, void *block);
bool machine_large_free_kept (struct large_blocks *blocks);
uint32_t machine_large_epoch (const void *block);
/* Returns the size of the giant block that begins at 'address', or 0 if there
** is no such block. */
size_t machine_large_giant_size (const struct large_blocks *blocks,
                                 const void *address);

/* After a fork, these functions trigger the copy-on-write faults of the blocks
** one at a time. machine_large_share starts at the first block. Each
** machine_large_unshare then writes to one page, or returns false if none is
** left. */
void machine_large_share (struct large_blocks *blocks);
bool machine_large_unshare (struct large_blocks *blocks);

/* Asks the kernel to back a block with huge pages, if the block is large
** enough. Accepts NULL, and returns 'block'. */
void *machine_prefer_huge_pages (void *block, size_t size);
/* Triggers a page's copy-on-write fault by writing to the byte at 'address'
** without changing it. */
void machine_copy_page (void *address);

#endif
