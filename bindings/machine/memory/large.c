/* SPDX-License-Identifier: MIT
**
** large.c - the blocks of a heap that come straight from its source. */

#include "bindings/machine/memory/large.h"

#include <sys/mman.h>
#include <unistd.h>

#include "base/list.h"

struct large_head {
  _Alignas (SOURCE_ALIGNMENT) struct large_head *next;
  struct large_head *previous;
  size_t size; /* size of the block, without this header */
  uint32_t epoch;
};

/* Huge pages shorten the pauses for resizing a table, garbage collection and
** fork, by saving page faults, TLB misses and page table entries. The range is
** widened to whole pages, because advising only part of a mapping would split
** the mapping, and realloc could then no longer move the block with mremap. */
void *machine_prefer_huge_pages (void *block, size_t size) {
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

/* The byte may lie in a free block, which AddressSanitizer would report. */
__attribute__ ((no_sanitize_address))
void machine_copy_page (void *address) {
  volatile char *byte = address;
  *byte = *byte;
}

static struct large_list *list_of (struct large_blocks *blocks,
                                   const struct large_head *head) {
  return head->size >= LARGE_GIANT_BYTES ? &blocks->giant : &blocks->ordinary;
}

/* Returns how many pages of a block machine_large_unshare writes to. */
static size_t pages_of (const struct large_head *head) {
  return head->size >= LARGE_GIANT_BYTES
           ? (head->size + SYSTEM_PAGE_BYTES - 1) / SYSTEM_PAGE_BYTES : 1;
}

static void unshare_next (struct large_list *list, struct large_head *head) {
  list->shared = head;
  list->shared_at = 0;
}

static void add_block (struct large_blocks *blocks, struct large_head *head) {
  struct large_list *list = list_of (blocks, head);
  RAFT_LIST_PUSH (list->first, head);
  blocks->pages += pages_of (head);
  blocks->bytes += head->size;
  if (blocks->bytes > blocks->peak_bytes) {
    blocks->peak_bytes = blocks->bytes;
  }
}

static struct large_head *remove_block (struct large_blocks *blocks,
                                        void *block) {
  struct large_head *head = (struct large_head *)block - 1;
  struct large_list *list = list_of (blocks, head);
  if (list->shared == head) {
    unshare_next (list, head->next);
  }
  RAFT_LIST_REMOVE (list->first, head);
  blocks->pages -= pages_of (head);
  blocks->bytes -= head->size;
  return head;
}

void *machine_large_resize (struct large_blocks *blocks, void *block,
                            size_t size, uint32_t epoch) {
  struct large_head *old = block != NULL ? remove_block (blocks, block) : NULL;
  struct large_head *head
    = size <= PTRDIFF_MAX - sizeof *head
        ? machine_source_resize (&blocks->source, old, sizeof *head + size)
        : NULL;
  if (head == NULL) {
    if (old != NULL) {
      add_block (blocks, old);
    }
    return NULL;
  }
  (void)machine_prefer_huge_pages (head, sizeof *head + size);
  head->size = size;
  head->epoch = epoch;
  add_block (blocks, head);
  return head + 1;
}

void machine_large_free (struct large_blocks *blocks, void *block) {
  machine_source_free (&blocks->source, remove_block (blocks, block));
}

void machine_large_keep (struct large_blocks *blocks, void *block) {
  struct large_head *head = remove_block (blocks, block);
  head->next = blocks->kept;
  blocks->kept = head;
}

bool machine_large_free_kept (struct large_blocks *blocks) {
  struct large_head *head = blocks->kept;
  if (head != NULL) {
    blocks->kept = head->next;
    machine_source_free (&blocks->source, head);
  }
  return head != NULL;
}

uint32_t machine_large_epoch (const void *block) {
  return ((const struct large_head *)block - 1)->epoch;
}

size_t machine_large_giant_size (const struct large_blocks *blocks,
                                 const void *address) {
  const struct large_head *head = blocks->giant.first;
  while (head != NULL && head + 1 != address) {
    head = head->next;
  }
  return head != NULL ? head->size : 0;
}

void machine_large_share (struct large_blocks *blocks) {
  unshare_next (&blocks->ordinary, blocks->ordinary.first);
  unshare_next (&blocks->giant, blocks->giant.first);
}

/* For most blocks a write to the first page is enough, because the garbage
** collector writes only to an object's header. A block of at least
** LARGE_GIANT_BYTES may be Lua's string table, which the collector changes
** everywhere, so all its pages are written. */
bool machine_large_unshare (struct large_blocks *blocks) {
  bool is_giant = blocks->giant.shared != NULL;
  struct large_list *list = is_giant ? &blocks->giant : &blocks->ordinary;
  struct large_head *head = list->shared;
  char *address;
  if (head == NULL) {
    return false;
  }
  address = (char *)(head + 1) + list->shared_at;
  list->shared_at += SYSTEM_PAGE_BYTES;
  if (!is_giant || list->shared_at >= head->size) {
    unshare_next (list, head->next);
  }
  machine_copy_page (address);
  return true;
}
