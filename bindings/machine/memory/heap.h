/* SPDX-License-Identifier: MIT
**
** heap.h - the memory of one machine's Lua state.
**
** This allocator speeds up the small, short-lived objects that each command
** creates. Lua passes the size of a block when freeing the block, and only one
** thread uses a Lua state at a time. So small blocks need no header and no
** lock, unlike those of malloc:
**
**   chunk (source.h)     | page | page | page | …
**   page                 | struct heap_page | block | block | …   of one size
**
** An empty page can be used for blocks of another size. Chunks are returned to
** the system only when the state is closed, or by machine_heap_trim. The
** compact maps of a machine have a second such heap. */

#ifndef RAFT_BINDINGS_MACHINE_MEMORY_HEAP_H
#define RAFT_BINDINGS_MACHINE_MEMORY_HEAP_H

#include "bindings/machine/memory/large.h"

#define HEAP_STEP 8        /* sizes and addresses are multiples of this */
#define HEAP_SMALL_MAX 512 /* in bytes; for larger blocks see large.h */
/* Only freed blocks of at least this many bytes are kept readable for a
** snapshot (machine_heap_keep). */
#define HEAP_KEPT_MIN 128

/* A zeroed struct is a valid, empty heap. */
struct machine_heap {
  /* The lists of pages that have a free block, indexed by block size /
  ** HEAP_STEP. List 0 holds the empty pages. */
  struct heap_page *pages[HEAP_SMALL_MAX / HEAP_STEP + 1];
  struct heap_page *chunks; /* the first page of each chunk, newest first */
  size_t bytes;             /* total size of all chunks */
  size_t unused; /* never-used pages at the end of the newest chunk */
  /* Number of small blocks outside the chunks. Such a block results when Lua
  ** shrinks a large block and there is no memory to move it into one of this
  ** heap's pages. */
  size_t strays;
  struct large_blocks large;
  /* The chunk in which machine_heap_unshare continues, or NULL. */
  struct heap_page *shared;
  size_t shared_at;         /* offset in that chunk */
  size_t shared_pages;      /* pages that it has yet to write to, at most */
  /* Counts the calls of machine_heap_keep. Each page and large block records
  ** the count at its allocation. A snapshot cannot point into memory that is
  ** newer than itself, so such memory is freed without delay. */
  uint32_t epoch;
  bool is_keeping;
  /* The small blocks that Lua has freed but a snapshot may still read (see
  ** machine_heap_keep). They are linked through their first bytes. */
  void *kept_small;
};

/* Like lua_Alloc: allocates ('block' NULL, 'old_size' 0), resizes, or frees
** ('size' 0). Returns NULL when out of memory, but never when a block shrinks:
** Lua before 5.4 relies on that (Lua 5.3 manual, 4.8). */
void *machine_heap_resize (struct machine_heap *heap, void *block,
                           size_t old_size, size_t size);

/* Returns all chunks to the system. The caller must have freed all blocks. */
void machine_heap_clear (struct machine_heap *heap);

/* Returns the chunks that hold no block to the system. */
void machine_heap_trim (struct machine_heap *heap);

/* Lets a forked child release its mapping of the large chunks, so that the
** parent's writes to them no longer copy pages. Neither the heap nor its blocks
** may be used afterwards. */
void machine_heap_abandon (struct machine_heap *heap);

/* Call this function after a fork, to prepare machine_heap_unshare. After a
** fork, the first write to each system page (SYSTEM_PAGE_BYTES) causes a page
** fault, even once the child has ended. */
void machine_heap_share (struct machine_heap *heap);
/* Writes to up to 'pages' system pages that have been copy-on-write since the
** last fork. This spreads out the page faults, which would otherwise all occur
** in one garbage collection step. Returns true if pages are left. */
bool machine_heap_unshare (struct machine_heap *heap, size_t pages);

/* Keeps the existing blocks of at least HEAP_KEPT_MIN bytes readable after they
** are freed, except for the first word of a small block. A snapshot can then
** point to Lua strings instead of copying them. The kept memory never exceeds
** the heap's size at the time of this call. */
void machine_heap_keep (struct machine_heap *heap);
/* Ends the effect of machine_heap_keep, and frees up to 'blocks' of the blocks
** whose release it delayed. Returns whether more such blocks remain. */
bool machine_heap_free_kept (struct machine_heap *heap, size_t blocks);

#endif
