/* SPDX-License-Identifier: MIT
**
** heap.c - an allocator with one list of pages for each small size. */

#include "bindings/machine/heap.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(block, size) ((void)0)
#define ASAN_UNPOISON_MEMORY_REGION(block, size) ((void)0)
#endif

#define HEAP_PAGE_BYTES ((size_t)8192) /* also the alignment of a page */
#define HEAP_CHUNK_BYTES ((size_t)512 * 1024)
#define HUGE_PAGE_BYTES ((size_t)2 * 1024 * 1024)
/* Once the heap reaches this size, each new chunk has this size and uses huge
** pages. */
#define HEAP_LARGE_BYTES (4 * HUGE_PAGE_BYTES)

struct heap_page {
  _Alignas (16) struct heap_page *next; /* in a list of machine_heap.pages */
  struct heap_page *previous;
  /* This field and 'chunk_bytes' are valid in the first page of a chunk. */
  struct heap_page *next_chunk;
  size_t chunk_bytes;
  void *freed;     /* free blocks, linked through their first bytes */
  uint32_t fresh;  /* offset of the first block that was never used */
  uint32_t size;   /* size of each block */
  uint32_t used;   /* number of allocated blocks */
  uint32_t capacity;
};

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

/* Asks the kernel to back a large block with huge pages. This shortens the
** pauses for resizing a table, garbage collection and fork, by saving page
** faults, TLB misses and page table entries. The range passed to madvise starts
** at the page boundary before the block. If it covered only part of malloc's
** mapping, the kernel would split that mapping, and realloc could no longer
** move it with mremap. Returns 'block'. */
static void *prefer_huge_pages (void *block, size_t size) {
#ifdef MADV_HUGEPAGE
  if (block != NULL && size >= 2 * HUGE_PAGE_BYTES) {
    size_t before = (uintptr_t)block % (size_t)sysconf (_SC_PAGESIZE);
    (void)madvise ((void *)((uintptr_t)block - before), before + size,
                   MADV_HUGEPAGE);
  }
#else
  (void)size;
#endif
  return block;
}

static bool add_chunk (struct machine_heap *heap) {
  bool is_large = heap->bytes >= HEAP_LARGE_BYTES;
  size_t size = is_large ? HEAP_LARGE_BYTES : HEAP_CHUNK_BYTES;
  struct heap_page *chunk = prefer_huge_pages (
    aligned_alloc (is_large ? HUGE_PAGE_BYTES : HEAP_PAGE_BYTES, size), size);
  if (chunk == NULL) {
    return false;
  }
  chunk->next_chunk = heap->chunks;
  chunk->chunk_bytes = size;
  heap->chunks = chunk;
  heap->bytes += size;
  heap->unused = size / HEAP_PAGE_BYTES;
  return true;
}

/* Returns an empty page that is in no list, or NULL. */
static struct heap_page *take_page (struct machine_heap *heap) {
  struct heap_page *page = heap->pages[0];
  if (page != NULL) {
    remove_page (&heap->pages[0], page);
    return page;
  }
  if (heap->unused == 0 && !add_chunk (heap)) {
    return NULL;
  }
  return (void *)((char *)heap->chunks + heap->chunks->chunk_bytes
                  - heap->unused-- * HEAP_PAGE_BYTES);
}

static void *allocate_small (struct machine_heap *heap, size_t size) {
  size_t steps = (size + HEAP_STEP - 1) / HEAP_STEP;
  struct heap_page *page = heap->pages[steps];
  void *block;
  if (page == NULL) {
    page = take_page (heap);
    if (page == NULL) {
      return NULL;
    }
    page->freed = NULL;
    page->fresh = sizeof *page;
    page->size = (uint32_t)(steps * HEAP_STEP);
    page->used = 0;
    page->capacity = (uint32_t)(HEAP_PAGE_BYTES - sizeof *page) / page->size;
    push_page (&heap->pages[steps], page);
  }
  block = page->freed != NULL ? page->freed : (char *)page + page->fresh;
  ASAN_UNPOISON_MEMORY_REGION (block, page->size);
  if (page->freed != NULL) {
    memcpy (&page->freed, block, sizeof page->freed);
  } else {
    page->fresh += page->size;
  }
  if (++page->used == page->capacity) {
    remove_page (&heap->pages[steps], page);
  }
  return block;
}

static void free_small (struct machine_heap *heap, void *block) {
  struct heap_page *page = (void *)((uintptr_t)block & ~(HEAP_PAGE_BYTES - 1));
  struct heap_page **list = &heap->pages[page->size / HEAP_STEP];
  memcpy (block, &page->freed, sizeof page->freed);
  ASAN_POISON_MEMORY_REGION (block, page->size);
  page->freed = block;
  if (page->used-- == page->capacity) {
    push_page (list, page);
  } else if (page->used == 0) {
    remove_page (list, page);
    push_page (&heap->pages[0], page);
  }
}

static bool is_in_chunk (const struct machine_heap *heap, const void *block) {
  const struct heap_page *chunk = heap->chunks;
  while (chunk != NULL
         && (uintptr_t)block - (uintptr_t)chunk >= chunk->chunk_bytes) {
    chunk = chunk->next_chunk;
  }
  return chunk != NULL;
}

static void free_block (struct machine_heap *heap, void *block, size_t size) {
  if (size > HEAP_SMALL_MAX) {
    free (block);
  } else if (heap->strays > 0 && !is_in_chunk (heap, block)) {
    heap->strays--;
    free (block);
  } else {
    free_small (heap, block);
  }
}

void *machine_heap_resize (struct machine_heap *heap, void *block,
                           size_t old_size, size_t size) {
  void *moved = NULL;
  if (size > HEAP_SMALL_MAX && old_size > HEAP_SMALL_MAX) {
    moved = realloc (block, size);
    return moved == NULL && size <= old_size ? block
                                             : prefer_huge_pages (moved, size);
  }
  if (size > 0) {
    moved = size > HEAP_SMALL_MAX ? prefer_huge_pages (malloc (size), size)
                                  : allocate_small (heap, size);
    if (moved == NULL) {
      heap->strays += old_size > HEAP_SMALL_MAX;
      return size <= old_size ? block : NULL;
    }
  }
  if (block != NULL) {
    if (moved != NULL) {
      memcpy (moved, block, size < old_size ? size : old_size);
    }
    free_block (heap, block, old_size);
  }
  return moved;
}

void machine_heap_abandon (struct machine_heap *heap) {
  while (heap->chunks != NULL
         && heap->chunks->chunk_bytes == HEAP_LARGE_BYTES) {
    struct heap_page *chunk = heap->chunks;
    heap->chunks = chunk->next_chunk;
    (void)madvise (chunk, HEAP_LARGE_BYTES, MADV_DONTNEED);
  }
}

void machine_heap_clear (struct machine_heap *heap) {
  while (heap->chunks != NULL) {
    struct heap_page *chunk = heap->chunks;
    heap->chunks = chunk->next_chunk;
    free (chunk);
  }
  memset (heap, 0, sizeof *heap);
}
