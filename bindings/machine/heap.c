/* SPDX-License-Identifier: MIT
**
** heap.c - an allocator with one list of pages for each small size. */

#include "bindings/machine/heap.h"

#include <stdlib.h>
#include <string.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(block, size) ((void)0)
#define ASAN_UNPOISON_MEMORY_REGION(block, size) ((void)0)
#endif

#define HEAP_PAGE_BYTES ((size_t)8192) /* also the alignment of a page */
#define HEAP_CHUNK_PAGES 64

struct heap_page {
  _Alignas (16) struct heap_page *next; /* in a list of machine_heap.pages */
  struct heap_page *previous;
  struct heap_page *next_chunk;
  void *freed;     /* a list of blocks, linked through their first bytes */
  uint32_t fresh;  /* offset of the first block that was never used */
  uint32_t size;   /* of each block */
  uint32_t used;   /* number of blocks */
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

/* Returns an empty page that is in no list, or NULL. */
static struct heap_page *take_page (struct machine_heap *heap) {
  struct heap_page *page = heap->pages[0];
  if (page != NULL) {
    remove_page (&heap->pages[0], page);
    return page;
  }
  if (heap->unused == 0) {
    page = aligned_alloc (HEAP_PAGE_BYTES, HEAP_CHUNK_PAGES * HEAP_PAGE_BYTES);
    if (page == NULL) {
      return NULL;
    }
    page->next_chunk = heap->chunks;
    heap->chunks = page;
    heap->unused = HEAP_CHUNK_PAGES;
  }
  return (void *)((char *)heap->chunks
                  + (HEAP_CHUNK_PAGES - heap->unused--) * HEAP_PAGE_BYTES);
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
         && (uintptr_t)block - (uintptr_t)chunk
              >= HEAP_CHUNK_PAGES * HEAP_PAGE_BYTES) {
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
    return moved == NULL && size <= old_size ? block : moved;
  }
  if (size > 0) {
    moved = size > HEAP_SMALL_MAX ? malloc (size) : allocate_small (heap, size);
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

void machine_heap_clear (struct machine_heap *heap) {
  while (heap->chunks != NULL) {
    struct heap_page *chunk = heap->chunks;
    heap->chunks = chunk->next_chunk;
    free (chunk);
  }
  memset (heap, 0, sizeof *heap);
}
