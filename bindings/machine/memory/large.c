/* SPDX-License-Identifier: MIT
**
** large.c - the blocks of a heap that come from malloc. */

#include "bindings/machine/memory/large.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25 /* missing in the headers of glibc before 2.37 */
#endif

/* A huge page makes all of its frame resident. With fewer bytes in blocks than
** this, that would waste memory, and forks are short anyway. */
#define HUGE_FROM_BYTES (16 * HUGE_PAGE_BYTES)

struct large_head {
  _Alignas (max_align_t) struct large_head *next;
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

#ifdef __linux__
/* Returns whether the system's settings permit huge pages. MADV_COLLAPSE would
** make them even if the administrator has turned them off. */
static bool allows_huge_pages (void) {
  char text[64] = "";
  int file = open ("/sys/kernel/mm/transparent_hugepage/enabled",
                   O_RDONLY | O_CLOEXEC);
  if (file < 0) {
    return false;
  }
  (void)!read (file, text, sizeof text - 1);
  (void)close (file);
  return strstr (text, "[never]") == NULL;
}
#endif

/* A fork is ten times as fast with huge pages. But malloc does not use them,
** and a copy-on-write fault splits them. MADV_COLLAPSE copies the 512 pages of
** a frame into a new huge page, in a tenth of the time that their faults would
** take. The call fails before Linux 6.1, and if the frame is not fully
** mapped. */
static void make_huge_page (void *address) {
#ifdef __linux__
  if (allows_huge_pages ()) {
    (void)madvise ((void *)((uintptr_t)address & ~(HUGE_PAGE_BYTES - 1)),
                   HUGE_PAGE_BYTES, MADV_COLLAPSE);
  }
#else
  (void)address;
#endif
}

/* The byte may lie in a free block, which AddressSanitizer would report. */
__attribute__ ((no_sanitize_address))
enum page_copy machine_copy_page (void *address, bool as_huge) {
  volatile char *byte = address;
  *byte = *byte;
  if (!as_huge) {
    return PAGE_COPY_SMALL;
  }
  make_huge_page (address);
  return PAGE_COPY_HUGE;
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
  head->previous = NULL;
  head->next = list->first;
  if (head->next != NULL) {
    head->next->previous = head;
  }
  list->first = head;
  blocks->pages += pages_of (head);
  blocks->bytes += head->size;
}

static struct large_head *remove_block (struct large_blocks *blocks,
                                        void *block) {
  struct large_head *head = (struct large_head *)block - 1;
  struct large_list *list = list_of (blocks, head);
  if (list->shared == head) {
    unshare_next (list, head->next);
  }
  *(head->previous != NULL ? &head->previous->next : &list->first) = head->next;
  if (head->next != NULL) {
    head->next->previous = head->previous;
  }
  blocks->pages -= pages_of (head);
  blocks->bytes -= head->size;
  return head;
}

void *machine_large_resize (struct large_blocks *blocks, void *block,
                            size_t size, uint32_t epoch) {
  struct large_head *old = block != NULL ? remove_block (blocks, block) : NULL;
  struct large_head *head = size <= PTRDIFF_MAX - sizeof *head
                              ? realloc (old, sizeof *head + size) : NULL;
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
  free (remove_block (blocks, block));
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
  memset (blocks->visited, 0, sizeof blocks->visited);
}

/* Returns true for the first address in each frame after a fork, if the blocks
** are large enough in total to deserve huge pages. */
static bool wants_huge_page (struct large_blocks *blocks, const void *address) {
  size_t frame = (uintptr_t)address / HUGE_PAGE_BYTES % LARGE_FRAMES;
  bool is_first = (blocks->visited[frame / 8] >> frame % 8 & 1) == 0;
  blocks->visited[frame / 8] |= (uint8_t)(1u << frame % 8);
  return is_first && blocks->bytes >= HUGE_FROM_BYTES;
}

/* For most blocks a write to the first page is enough, because the garbage
** collector writes only to an object's header. A block of at least
** LARGE_GIANT_BYTES may be Lua's string table, which the collector changes
** everywhere, so all its pages are written. */
enum page_copy machine_large_unshare (struct large_blocks *blocks) {
  bool is_giant = blocks->giant.shared != NULL;
  struct large_list *list = is_giant ? &blocks->giant : &blocks->ordinary;
  struct large_head *head = list->shared;
  char *address;
  if (head == NULL) {
    return PAGE_COPY_NONE;
  }
  address = (char *)(head + 1) + list->shared_at;
  list->shared_at += SYSTEM_PAGE_BYTES;
  if (!is_giant || list->shared_at >= head->size) {
    unshare_next (list, head->next);
  }
  return machine_copy_page (address, wants_huge_page (blocks, address));
}
