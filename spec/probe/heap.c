/* SPDX-License-Identifier: MIT
**
** heap.c - compiles the heap of Lua machines a second time, so that specs can
** limit how many memory chunks the allocator obtains. */

#include <stdlib.h>
#include <string.h>

#include "bindings/compat.h"
#include "bindings/machine/memory/heap.h"

#define HEAP_BLOCKS 20000

static lua_Integer chunks_left;

#define machine_source_aligned(...) \
  (chunks_left-- > 0 ? machine_source_aligned (__VA_ARGS__) : NULL)
#define machine_heap_resize scarce_heap_resize
#define machine_heap_abandon scarce_heap_abandon
#define machine_heap_clear scarce_heap_clear
#define machine_heap_trim scarce_heap_trim
#define machine_heap_share scarce_heap_share
#define machine_heap_unshare scarce_heap_unshare
#define machine_heap_keep scarce_heap_keep
#define machine_heap_free_kept scarce_heap_free_kept
#include "bindings/machine/memory/heap.c"
#undef machine_source_aligned
#undef machine_heap_resize
#undef machine_heap_abandon
#undef machine_heap_clear
#undef machine_heap_trim
#undef machine_heap_share
#undef machine_heap_unshare
#undef machine_heap_keep
#undef machine_heap_free_kept

void raft_probe_heap (lua_State *L);

/* heap (chunks, steps) resizes numbered blocks in a heap that may allocate at
** most 'chunks' chunks. The list 'steps' alternates between a block's number
** and its new size. Returns how many resizes failed, and how many bytes of the
** blocks' contents were corrupted. */
static int resize_blocks (lua_State *L) {
  struct machine_heap heap = { 0 };
  uint8_t *blocks[HEAP_BLOCKS] = { NULL };
  size_t sizes[HEAP_BLOCKS] = { 0 };
  lua_Integer refused = 0, damaged = 0;
  chunks_left = luaL_checkinteger (L, 1);
  for (int i = 1; i < (int)lua_rawlen (L, 2); i += 2) {
    size_t at, size;
    uint8_t *moved;
    lua_rawgeti (L, 2, i);
    lua_rawgeti (L, 2, i + 1);
    at = (size_t)lua_tointeger (L, -2) % HEAP_BLOCKS;
    size = (size_t)lua_tointeger (L, -1);
    lua_pop (L, 2);
    moved = scarce_heap_resize (&heap, blocks[at], sizes[at], size);
    if (moved == NULL && size > 0) {
      refused++;
      continue;
    }
    for (size_t k = 0; k < size; k++) {
      damaged += k < sizes[at] && moved[k] != (uint8_t)at;
      moved[k] = (uint8_t)at;
    }
    blocks[at] = moved;
    sizes[at] = size;
  }
  for (size_t at = 0; at < HEAP_BLOCKS; at++) {
    (void)scarce_heap_resize (&heap, blocks[at], sizes[at], 0);
  }
  scarce_heap_clear (&heap);
  lua_pushinteger (L, refused);
  lua_pushinteger (L, damaged);
  return 2;
}

void raft_probe_heap (lua_State *L) {
  lua_pushcfunction (L, resize_blocks);
  lua_setfield (L, -2, "heap");
}
