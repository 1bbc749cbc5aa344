/* SPDX-License-Identifier: MIT
**
** memory.h - memory allocators.
**
** All C code allocates through a struct raft_memory, which holds a single
** function that allocates, resizes and frees, like lua_Alloc in Lua. Each
** member owns an arena: an allocator that counts its memory, can make the Nth
** allocation fail in tests, and can free everything at once after a failed
** assertion. An arena is used by one thread only.
**
** An arena keeps small freed blocks for reuse, because a batch of commands
** frees more blocks at once than malloc's own cache can hold. */

#ifndef RAFT_BASE_MEMORY_H
#define RAFT_BASE_MEMORY_H

#include <string.h>

#include "base/error.h"
#include "base/types.h"

struct raft_memory {
  /* Allocates if 'block' is NULL, frees if 'size' is 0, and resizes otherwise.
  ** 'old_size' is the size requested for 'block' before. Returns NULL if out
  ** of memory; the old block then stays valid. */
  void *(*resize) (struct raft_memory *memory, void *block, size_t old_size,
                   size_t size);
};

/* the sizes of small blocks are rounded up to a multiple of this step */
#define RAFT_ARENA_STEP 32
#define RAFT_ARENA_CLASSES 32 /* number of size classes for small blocks */

struct raft_arena {
  struct raft_memory memory;      /* must be the first field */
  struct raft_arena_head *blocks; /* all allocated blocks, newest first */
  uint64_t calls;                 /* allocations and resizes so far */
  /* allocations start to fail when 'calls' reaches this value; 0: never */
  uint64_t fail_at;
  uint64_t fail_count;            /* number of consecutive calls that fail */
  size_t bytes;                   /* requested bytes not yet freed */
  size_t peak;                    /* maximum of 'bytes' so far */
  struct raft_arena_head *spare[RAFT_ARENA_CLASSES]; /* freed blocks, by size */
  size_t spare_bytes;
};

/* An allocator that calls malloc, realloc and free directly. It is used for
** memory that belongs to no member. */
extern struct raft_memory raft_memory_plain;

void *raft_allocate (struct raft_memory *memory, size_t size);
void *raft_allocate_zeroed (struct raft_memory *memory, size_t size);
void *raft_resize (struct raft_memory *memory, void *block, size_t old_size,
                   size_t size);
static inline void raft_release (struct raft_memory *memory, void *block,
                                 size_t size) {
  if (block != NULL) {
    (void)memory->resize (memory, block, size, 0);
  }
}

/* These wrappers force a call to the C library's memset and memcpy. When gcc
** knows an upper bound on the size, it replaces direct calls by the x86
** instructions "rep stos" and "rep movs", which are slower than the library for
** a few hundred bytes. The wrappers are only worth using in code that runs for
** every event. */
void raft_zero_bytes (void *block, size_t size);
void raft_copy_bytes (void *to, const void *from, size_t size);

/* Clears a struct. A small one is cleared in pieces of 64 bytes, for which
** compilers emit plain stores. */
__attribute__ ((always_inline))
static inline void raft_zero (void *block, size_t size) {
  if (!__builtin_constant_p (size) || size > 320) {
    raft_zero_bytes (block, size);
    return;
  }
#pragma GCC unroll 5
  for (size_t at = 0; at < size; at += 64) {
    memset ((char *)block + at, 0, size - at < 64 ? size - at : 64);
  }
}

/* The slow path of raft_reserve, which enlarges the array. */
int raft_grow (struct raft_memory *memory, void **array, size_t *capacity,
               size_t needed, size_t element_size);

/* Makes sure that an array has capacity for 'needed' elements, by doubling it.
** On success *array and *capacity are updated. On failure both are unchanged.
** Errors: RAFT_ENOMEM. */
static inline int raft_reserve (struct raft_memory *memory, void **array,
                                size_t *capacity, size_t needed,
                                size_t element_size) {
  return needed <= *capacity
           ? RAFT_OK
           : raft_grow (memory, array, capacity, needed, element_size);
}

void raft_arena_init (struct raft_arena *arena);
/* Frees all blocks; the arena remains usable. Call this even if every block was
** released, because the arena keeps released blocks for reuse and would
** otherwise leak them. */
void raft_arena_clear (struct raft_arena *arena);

#endif
