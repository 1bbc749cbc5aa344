/* SPDX-License-Identifier: MIT
**
** prefetch.c - speeds up lua_next in a large table, by loading the following
** keys and values into the processor's cache early (see prefetch.h). */

#include "bindings/machine/encode/prefetch.h"

#include <string.h>

#define LARGE_KEYS 4096 /* prefetching starts after this many string keys */
#define TABLE_WORDS 6   /* every Lua's table struct has at least 6 words */
#define AHEAD_BYTES 384 /* prefetch distance: 10 to 16 key-value pairs */
#define STRING_HEAD_MAX 32 /* maximum size of a Lua string's header */
#define OBJECT_BYTES 48    /* a short string may span two cache lines */
/* LuaJIT stores the type of a value above the 47 bits of its address. */
#define ADDRESS_MASK ((uintptr_t)((UINT64_C (1) << 47) - 1))

static uintptr_t read_word (const char *at) {
  uintptr_t word;
  memcpy (&word, at, sizeof word);
  return word;
}

/* Locates the hash part of a Lua table by searching the table object for
** pointers to blocks of at least LARGE_GIANT_BYTES. If there are two such
** pointers, the first is the table's array part and the second its hash
** part. */
static void find_pairs (struct table_prefetch *prefetch, const char *table) {
  for (size_t i = 0; i < TABLE_WORDS; i++) {
    const char *block = (const char *)read_word (table + i * sizeof block);
    size_t size = machine_large_giant_size (&prefetch->heap->large, block);
    if (size > 0) {
      prefetch->at = block;
      prefetch->end = block + size - size % sizeof block - AHEAD_BYTES;
    }
  }
}

static void advance (struct table_prefetch *prefetch, uintptr_t key) {
  const char *at = prefetch->at;
  /* If the key's address needs more than 47 bits, the upper bits cannot be a
  ** LuaJIT type tag, so nothing is masked out. */
  uintptr_t mask = key > ADDRESS_MASK ? UINTPTR_MAX : ADDRESS_MASK;
  while (at != prefetch->end
         && key - (read_word (at) & mask) > STRING_HEAD_MAX) {
    uintptr_t object = read_word (at + AHEAD_BYTES) & mask;
    __builtin_prefetch ((const void *)object);
    __builtin_prefetch ((const void *)(object + OBJECT_BYTES - 1));
    at += sizeof object;
  }
  prefetch->at = at;
}

void machine_prefetch (struct table_prefetch *prefetch, lua_State *L) {
  if (++prefetch->keys == LARGE_KEYS) {
    find_pairs (prefetch, lua_topointer (L, -3));
  }
  if (prefetch->at != prefetch->end) {
    advance (prefetch, (uintptr_t)lua_tostring (L, -2));
  } else {
    /* The addresses of the following pairs are unknown. Prefetch only the
    ** current value, so that it loads while the caller reads the key. */
    __builtin_prefetch (lua_topointer (L, -1));
  }
}
