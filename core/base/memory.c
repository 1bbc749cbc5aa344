/* SPDX-License-Identifier: MIT
**
** memory.c - the plain allocator and the arena. */

#include "base/memory.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/list.h"
#include "base/panic.h"

/* Memory blocks are neither rounded up nor reused under AddressSanitizer, which
** must see the exact size and lifetime of every block. */
#ifdef __SANITIZE_ADDRESS__
#define ARENA_SMALL_MAX ((size_t)0)
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define ARENA_SMALL_MAX ((size_t)0)
#endif
#endif
#ifndef ARENA_SMALL_MAX
#define ARENA_SMALL_MAX ((size_t)RAFT_ARENA_STEP * RAFT_ARENA_CLASSES)
#endif
/* Limit on the total size of the freed blocks that are kept for reuse. It is
** enough for the results of a full batch of commands, even in the largest size
** class. */
#define ARENA_SPARE_MAX ((size_t)512 * 1024)

struct raft_arena_head {
  struct raft_arena_head *next;
  struct raft_arena_head *previous;
  size_t size; /* as requested by the caller */
  size_t padding;
};

static void *plain_resize (struct raft_memory *memory, void *block,
                           size_t old_size, size_t size) {
  (void)memory;
  (void)old_size;
  if (size == 0) {
    free (block);
    return NULL;
  }
  return block == NULL ? malloc (size) : realloc (block, size);
}

struct raft_memory raft_memory_plain = { plain_resize };

void *raft_allocate (struct raft_memory *memory, size_t size) {
  raft_assert (size > 0);
  return memory->resize (memory, NULL, 0, size);
}

void *raft_allocate_zeroed (struct raft_memory *memory, size_t size) {
  void *block = raft_allocate (memory, size);
  if (block != NULL) {
    memset (block, 0, size);
  }
  return block;
}

void *raft_resize (struct raft_memory *memory, void *block, size_t old_size,
                   size_t size) {
  raft_assert (size > 0);
  return memory->resize (memory, block, old_size, size);
}

__attribute__ ((noinline))
void raft_zero_bytes (void *block, size_t size) {
  memset (block, 0, size);
}

__attribute__ ((noinline))
void raft_copy_bytes (void *to, const void *from, size_t size) {
  memcpy (to, from, size);
}

int raft_grow (struct raft_memory *memory, void **array, size_t *capacity,
               size_t needed, size_t element_size) {
  size_t grown = *capacity < 8 ? 8 : *capacity;
  void *moved;
  while (grown < needed) {
    grown *= 2;
  }
  moved = memory->resize (memory, *array, *capacity * element_size,
                          grown * element_size);
  if (moved == NULL) {
    return RAFT_ENOMEM;
  }
  *array = moved;
  *capacity = grown;
  return RAFT_OK;
}

static bool arena_fails (struct raft_arena *arena) {
  arena->calls++;
  return arena->fail_at != 0 && arena->calls >= arena->fail_at
         && arena->calls < arena->fail_at + arena->fail_count;
}

/* Returns how many bytes to request from malloc for a block of this size. */
static size_t arena_footprint (size_t size) {
  return sizeof (struct raft_arena_head)
         + (size > ARENA_SMALL_MAX ? size
                                   : ((size - 1) | (RAFT_ARENA_STEP - 1)) + 1);
}

/* Returns the list of freed, reusable blocks of this size, or NULL if blocks of
** this size are not reused. */
static struct raft_arena_head **arena_spares (struct raft_arena *arena,
                                              size_t size) {
  return size > ARENA_SMALL_MAX || size == 0
           ? NULL : &arena->spare[(size - 1) / RAFT_ARENA_STEP];
}

static void arena_free_list (struct raft_arena_head **list) {
  while (*list != NULL) {
    struct raft_arena_head *head = *list;
    *list = head->next;
    free (head);
  }
}

static void arena_free_spares (struct raft_arena *arena) {
  for (size_t i = 0; i < RAFT_ARENA_CLASSES; i++) {
    arena_free_list (&arena->spare[i]);
  }
  arena->spare_bytes = 0;
}

/* Frees a large block, or keeps a small block for reuse. When the kept blocks
** exceed ARENA_SPARE_MAX bytes, all of them are freed, so that the arena does
** not hoard sizes that are no longer requested. */
static void arena_give_back (struct raft_arena *arena,
                             struct raft_arena_head *head) {
  struct raft_arena_head **list = arena_spares (arena, head->size);
  if (list == NULL) {
    free (head);
    return;
  }
  arena->spare_bytes += arena_footprint (head->size);
  head->size = 0; /* a second release fails the assertion in arena_resize */
  head->next = *list;
  *list = head;
  if (arena->spare_bytes > ARENA_SPARE_MAX) {
    arena_free_spares (arena);
  }
}

static struct raft_arena_head *arena_take (struct raft_arena *arena,
                                           size_t size) {
  struct raft_arena_head **list = arena_spares (arena, size);
  struct raft_arena_head *head = list != NULL ? *list : NULL;
  if (head == NULL) {
    return malloc (arena_footprint (size));
  }
  *list = head->next;
  arena->spare_bytes -= arena_footprint (size);
  return head;
}

static void *arena_resize (struct raft_memory *memory, void *block,
                           size_t old_size, size_t size) {
  struct raft_arena *arena = (struct raft_arena *)memory;
  struct raft_arena_head *head
    = block == NULL ? NULL : (struct raft_arena_head *)block - 1;
  struct raft_arena_head *moved;
  raft_assert (head == NULL || head->size == old_size);
  if (size == 0) {
    if (head != NULL) {
      RAFT_LIST_REMOVE (arena->blocks, head);
      arena->bytes -= old_size;
      arena_give_back (arena, head);
    }
    return NULL;
  }
  if (size > SIZE_MAX - sizeof *head || arena_fails (arena)) {
    return NULL;
  }
  if (head != NULL) {
    RAFT_LIST_REMOVE (arena->blocks, head);
  }
  moved = head == NULL ? arena_take (arena, size)
                       : realloc (head, arena_footprint (size));
  if (moved == NULL) {
    if (head != NULL) {
      RAFT_LIST_PUSH (arena->blocks, head);
    }
    return NULL;
  }
  moved->size = size;
  RAFT_LIST_PUSH (arena->blocks, moved);
  arena->bytes = arena->bytes - old_size + size;
  if (arena->bytes > arena->peak) {
    arena->peak = arena->bytes;
  }
  return moved + 1;
}

void raft_arena_init (struct raft_arena *arena) {
  memset (arena, 0, sizeof *arena);
  arena->memory.resize = arena_resize;
}

void raft_arena_clear (struct raft_arena *arena) {
  arena_free_list (&arena->blocks);
  arena_free_spares (arena);
  arena->bytes = 0;
}
