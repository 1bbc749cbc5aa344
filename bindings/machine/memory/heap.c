/* SPDX-License-Identifier: MIT
**
** heap.c - an allocator with one list of pages for each size class. */

#include "bindings/machine/memory/heap.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(block, size) ((void)0)
#define ASAN_UNPOISON_MEMORY_REGION(block, size) ((void)0)
#endif

#define HUGE_CHUNK_BYTES (4 * HUGE_PAGE_BYTES)
#define SMALL_CLASSES (HEAP_SMALL_MAX / HEAP_STEP)

/* Sizes in bytes, for the small and for the medium blocks. */
static const struct {
  size_t page; /* also the alignment of a page */
  size_t chunk;
  /* Once an arena has this size, its new chunks have HUGE_CHUNK_BYTES and use
  ** huge pages. This size exceeds one page for each class, so that a small Lua
  ** state never gets there. */
  size_t huge_from;
} shapes[HEAP_LARGE] = {
  { 8 << 10, 512 << 10, 8 << 20 },
  { 256 << 10, 1 << 20, 32 << 20 },
};

struct heap_page {
  _Alignas (16) struct heap_page *next; /* in machine_heap.pages, or 'empty' */
  struct heap_page *previous;
  /* This field and 'chunk_bytes' are valid in the first page of a chunk. */
  struct heap_page *next_chunk;
  size_t chunk_bytes;
  void *freed;     /* free blocks, linked through their first bytes */
  uint32_t fresh;  /* offset of the first block that was never used */
  uint32_t size;   /* size of each block */
  uint32_t class;  /* index in machine_heap.pages */
  uint32_t used;   /* number of allocated blocks */
  uint32_t capacity;
  uint32_t epoch;  /* machine_heap.epoch when the page was last empty */
};

/* ---- sizes ------------------------------------------------------------- */

static enum heap_kind kind_of_size (size_t size) {
  return size <= HEAP_SMALL_MAX    ? HEAP_SMALL
         : size <= HEAP_MEDIUM_MAX ? HEAP_MEDIUM : HEAP_LARGE;
}

/* Returns the class of a small or medium *size, and rounds *size up to the size
** of the blocks in that class. */
static uint32_t round_to_class (size_t *size) {
  uint32_t last = (uint32_t)*size - 1, shift = 5;
  if (*size <= HEAP_SMALL_MAX) {
    *size = (last | (HEAP_STEP - 1)) + 1;
    return last / HEAP_STEP;
  }
  while (last >> shift >= 32) {
    shift++;
  }
  *size = (size_t)((last >> shift) + 1) << shift;
  return SMALL_CLASSES + (shift - 5) * 16 + (last >> shift) - 16;
}

/* ---- pages ------------------------------------------------------------- */

static void push_page (struct heap_page **list, struct heap_page *page) {
  page->previous = NULL;
  page->next = *list;
  if (page->next != NULL) {
    page->next->previous = page;
  }
  *list = page;
}

static void remove_page (struct heap_page **list, struct heap_page *page) {
  *(page->previous != NULL ? &page->previous->next : list) = page->next;
  if (page->next != NULL) {
    page->next->previous = page->previous;
  }
}

static bool add_chunk (struct heap_arena *arena, enum heap_kind kind) {
  bool is_huge = arena->bytes >= shapes[kind].huge_from;
  size_t size = is_huge ? HUGE_CHUNK_BYTES : shapes[kind].chunk;
  struct heap_page *chunk = machine_prefer_huge_pages (
    aligned_alloc (is_huge ? HUGE_PAGE_BYTES : shapes[kind].page, size), size);
  if (chunk == NULL) {
    return false;
  }
  chunk->next_chunk = arena->chunks;
  chunk->chunk_bytes = size;
  arena->chunks = chunk;
  arena->bytes += size;
  arena->unused = size;
  return true;
}

/* Returns an empty page that is in no list, or NULL. */
static struct heap_page *take_page (struct heap_arena *arena,
                                    enum heap_kind kind) {
  struct heap_page *page = arena->empty;
  if (page != NULL) {
    remove_page (&arena->empty, page);
    return page;
  }
  if (arena->unused == 0 && !add_chunk (arena, kind)) {
    return NULL;
  }
  page = (void *)((char *)arena->chunks + arena->chunks->chunk_bytes
                  - arena->unused);
  arena->unused -= shapes[kind].page;
  return page;
}

static struct heap_page *page_of (const void *block, enum heap_kind kind) {
  return (void *)((uintptr_t)block & ~(shapes[kind].page - 1));
}

/* ---- blocks ------------------------------------------------------------ */

static void *allocate_in_page (struct machine_heap *heap, enum heap_kind kind,
                               size_t size) {
  uint32_t class = round_to_class (&size);
  struct heap_page *page = heap->pages[class];
  void *block;
  if (page == NULL) {
    page = take_page (&heap->arenas[kind], kind);
    if (page == NULL) {
      return NULL;
    }
    page->freed = NULL;
    page->fresh = sizeof *page;
    page->size = (uint32_t)size;
    page->class = class;
    page->used = 0;
    page->epoch = heap->epoch;
    page->capacity = (uint32_t)((shapes[kind].page - sizeof *page) / size);
    push_page (&heap->pages[class], page);
  }
  block = page->freed != NULL ? page->freed : (char *)page + page->fresh;
  ASAN_UNPOISON_MEMORY_REGION (block, page->size);
  if (page->freed != NULL) {
    memcpy (&page->freed, block, sizeof page->freed);
  } else {
    page->fresh += page->size;
  }
  if (++page->used == page->capacity) {
    remove_page (&heap->pages[class], page);
  }
  return block;
}

static inline void free_now (struct machine_heap *heap, void *block,
                             enum heap_kind kind) {
  struct heap_page *page;
  if (kind == HEAP_LARGE) {
    machine_large_free (&heap->large, block);
    return;
  }
  page = page_of (block, kind);
  memcpy (block, &page->freed, sizeof page->freed);
  ASAN_POISON_MEMORY_REGION (block, page->size);
  page->freed = block;
  if (page->used-- == page->capacity) {
    push_page (&heap->pages[page->class], page);
  } else if (page->used == 0) {
    remove_page (&heap->pages[page->class], page);
    push_page (&heap->arenas[kind].empty, page);
  }
}

/* Finds out where a block lies without relying on its size. This is slow. */
static enum heap_kind search_kind (const struct machine_heap *heap,
                                   const void *block) {
  for (enum heap_kind kind = HEAP_SMALL; kind < HEAP_LARGE; kind++) {
    for (const struct heap_page *chunk = heap->arenas[kind].chunks;
         chunk != NULL; chunk = chunk->next_chunk) {
      if ((uintptr_t)block - (uintptr_t)chunk < chunk->chunk_bytes) {
        return kind;
      }
    }
  }
  return HEAP_LARGE;
}

static enum heap_kind kind_of (const struct machine_heap *heap,
                               const void *block, size_t size) {
  return heap->strays > 0 ? search_kind (heap, block) : kind_of_size (size);
}

static void push_kept (void **list, void *block) {
  memcpy (block, list, sizeof *list);
  *list = block;
}

static void *pop_kept (void **list) {
  void *block = *list;
  memcpy (list, block, sizeof *list);
  return block;
}

static void free_block (struct machine_heap *heap, void *block, size_t size) {
  enum heap_kind kind = kind_of (heap, block, size);
  heap->strays -= kind != kind_of_size (size);
  if (heap->is_keeping && size >= HEAP_KEPT_MIN
      && heap->epoch != (kind == HEAP_LARGE ? machine_large_epoch (block)
                                            : page_of (block, kind)->epoch)) {
    push_kept (&heap->kept[kind], block);
  } else {
    free_now (heap, block, kind);
  }
}

/* Leaves a block where it is although Lua now knows it by a smaller size. */
static void *shrink_in_place (struct machine_heap *heap, void *block,
                              size_t old_size, size_t size) {
  enum heap_kind kind = kind_of (heap, block, old_size);
  heap->strays += kind == kind_of_size (old_size)
                  && kind != kind_of_size (size);
  return block;
}

void *machine_heap_resize (struct machine_heap *heap, void *block,
                           size_t old_size, size_t size) {
  void *moved = NULL;
  if (size > 0) {
    enum heap_kind kind = kind_of_size (size);
    bool stays_large = kind == HEAP_LARGE && old_size > HEAP_MEDIUM_MAX;
    moved = kind != HEAP_LARGE
              ? allocate_in_page (heap, kind, size)
              : machine_large_resize (&heap->large, stays_large ? block : NULL,
                                      size, heap->epoch);
    if (moved == NULL) {
      return size <= old_size ? shrink_in_place (heap, block, old_size, size)
                              : NULL;
    }
    if (stays_large || block == NULL) {
      return moved;
    }
    memcpy (moved, block, size < old_size ? size : old_size);
  }
  if (block != NULL) {
    free_block (heap, block, old_size);
  }
  return moved;
}

void machine_heap_clear (struct machine_heap *heap) {
  for (enum heap_kind kind = HEAP_SMALL; kind < HEAP_LARGE; kind++) {
    struct heap_arena *arena = &heap->arenas[kind];
    while (arena->chunks != NULL) {
      struct heap_page *chunk = arena->chunks;
      arena->chunks = chunk->next_chunk;
      free (chunk);
    }
  }
  memset (heap, 0, sizeof *heap);
}

/* ---- snapshots --------------------------------------------------------- */

void machine_heap_abandon (struct machine_heap *heap) {
  for (enum heap_kind kind = HEAP_SMALL; kind < HEAP_LARGE; kind++) {
    struct heap_arena *arena = &heap->arenas[kind];
    while (arena->chunks != NULL
           && arena->chunks->chunk_bytes == HUGE_CHUNK_BYTES) {
      struct heap_page *chunk = arena->chunks;
      arena->chunks = chunk->next_chunk;
      (void)madvise (chunk, HUGE_CHUNK_BYTES, MADV_DONTNEED);
    }
  }
}

size_t machine_heap_share (struct machine_heap *heap) {
  size_t bytes = 0;
  for (enum heap_kind kind = HEAP_SMALL; kind < HEAP_LARGE; kind++) {
    struct heap_arena *arena = &heap->arenas[kind];
    arena->shared = arena->chunks;
    arena->shared_at = 0;
    bytes += arena->bytes;
  }
  machine_large_share (&heap->large);
  return bytes / SYSTEM_PAGE_BYTES + heap->large.pages;
}

/* Returns whether blocks have been allocated at an offset of a chunk. A write
** elsewhere would only make the kernel supply memory that nobody needs. */
static bool is_in_use (const struct heap_arena *arena, enum heap_kind kind,
                       const struct heap_page *chunk, size_t at) {
  return (chunk != arena->chunks || at < chunk->chunk_bytes - arena->unused)
         && at % shapes[kind].page
              < page_of ((const char *)chunk + at, kind)->fresh;
}

bool machine_heap_unshare (struct machine_heap *heap, size_t pages) {
  for (enum heap_kind kind = HEAP_SMALL; kind < HEAP_LARGE; kind++) {
    struct heap_arena *arena = &heap->arenas[kind];
    for (; pages > 0 && arena->shared != NULL; pages--) {
      struct heap_page *chunk = arena->shared;
      if (is_in_use (arena, kind, chunk, arena->shared_at)) {
        machine_unshare_page ((char *)chunk + arena->shared_at,
                              chunk->chunk_bytes - arena->shared_at);
      }
      arena->shared_at += SYSTEM_PAGE_BYTES;
      if (arena->shared_at == chunk->chunk_bytes) {
        arena->shared = chunk->next_chunk;
        arena->shared_at = 0;
      }
    }
  }
  while (pages > 0 && machine_large_unshare (&heap->large)) {
    pages--;
  }
  return pages == 0;
}

void machine_heap_keep (struct machine_heap *heap) {
  heap->epoch++;
  heap->is_keeping = true;
}

bool machine_heap_free_kept (struct machine_heap *heap, size_t blocks) {
  bool has_more = false;
  heap->is_keeping = false;
  for (enum heap_kind kind = HEAP_SMALL; kind <= HEAP_LARGE; kind++) {
    for (; blocks > 0 && heap->kept[kind] != NULL; blocks--) {
      free_now (heap, pop_kept (&heap->kept[kind]), kind);
    }
    has_more = has_more || heap->kept[kind] != NULL;
  }
  return has_more;
}
