/* SPDX-License-Identifier: MIT
**
** repeats.c - finds the long strings that occur more than once in an image
** (repeats.h).
**
** A Lua table of all long strings would count against the memory limit, which a
** state of distinct strings might then exceed. So a pass over the image first
** finds the strings that repeat. */

#include "bindings/machine/links/repeats.h"

#include <stdlib.h>

#include "bindings/compat.h"
#include "bindings/machine/common/hash.h"
#include "bindings/machine/encode/format.h"

#define SHORT_BYTES 40 /* LUAI_MAXSHORTLEN */
/* The first strings are not shared. That saves the pass if nearly all strings
** go into compact maps. */
#define UNSHARED_BYTES (16 * 1024)

static int compare_hashes (const void *left, const void *right) {
  uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
  return (a > b) - (a < b);
}

/* Stops early at malformed bytes, which the decoder reports, or without memory.
** Fewer strings are shared then. */
static void list_hashes (const struct raft_buffer *image,
                         struct raft_buffer *out) {
  struct wire_cursor cursor = { image->data, image->size, 1 };
  struct links_mark mark;
  int status = RAFT_OK;
  while (status == RAFT_OK && links_read_mark (&cursor, &mark) == RAFT_OK) {
    struct wire_value value;
    if (mark.repeats != 0) {
      continue;
    }
    status = wire_cursor_next (&cursor, &value);
    if (status == RAFT_OK && value.type == WIRE_STRING
        && value.count > SHORT_BYTES) {
      uint64_t hash = value_hash_string (value.data, value.count);
      status = raft_buffer_append (out, &hash, sizeof hash);
    }
  }
}

static void find_repeats (lua_State *L, struct machine_repeats *self) {
  uint64_t *hashes;
  size_t count, kept = 0;
  self->hashes = binding_buffer_push (L);
  lua_replace (L, self->slot);
  lua_newtable (L);
  lua_replace (L, self->slot + 1);
  list_hashes (self->image, self->hashes);
  hashes = (void *)self->hashes->data;
  count = self->hashes->size / sizeof *hashes;
  if (count > 0) {
    qsort (hashes, count, sizeof *hashes, compare_hashes);
  }
  for (size_t at = 1; at < count; at++) {
    if (hashes[at] == hashes[at - 1]
        && (kept == 0 || hashes[at] != hashes[kept - 1])) {
      hashes[kept++] = hashes[at];
    }
  }
  self->hashes->size = kept * sizeof *hashes;
}

/* Returns the position of a string's hash in self->hashes, from 1; or 0. */
static int rank_of (const struct machine_repeats *self, const char *text,
                    size_t size) {
  const uint64_t *hashes, *found;
  uint64_t hash;
  if (size <= SHORT_BYTES || self->hashes == NULL || self->hashes->size == 0) {
    return 0;
  }
  hash = value_hash_string (text, size);
  hashes = (const void *)self->hashes->data;
  found = bsearch (&hash, hashes, self->hashes->size / sizeof hash, sizeof hash,
                   compare_hashes);
  return found != NULL ? (int)(found - hashes) + 1 : 0;
}

static void push_shared (lua_State *L, int table, int rank, const char *text,
                         size_t size) {
  size_t known_size;
  const char *known;
  luaL_checkstack (L, 2, "value");
  lua_rawgeti (L, table, rank);
  known = lua_tolstring (L, -1, &known_size);
  if (known == NULL || known_size != size || memcmp (known, text, size) != 0) {
    lua_pop (L, 1);
    lua_pushlstring (L, text, size);
    lua_pushvalue (L, -1);
    lua_rawseti (L, table, rank);
  }
}

static void push (lua_State *L, struct binding_strings *strings,
                  const char *text, size_t size) {
  struct machine_repeats *self = (struct machine_repeats *)strings;
  int rank;
  if (LUA_VERSION_NUM >= 503 && size > SHORT_BYTES && self->hashes == NULL) {
    self->unshared_bytes += size;
    if (self->unshared_bytes > UNSHARED_BYTES) {
      find_repeats (L, self);
    }
  }
  rank = rank_of (self, text, size);
  if (rank != 0) {
    push_shared (L, self->slot + 1, rank, text, size);
  } else {
    lua_pushlstring (L, text, size);
  }
}

void machine_repeats_begin (lua_State *L, struct machine_repeats *self,
                            const struct raft_buffer *image) {
  *self = (struct machine_repeats){ .strings = { push }, .image = image,
                                    .slot = lua_gettop (L) + 1 };
  luaL_checkstack (L, 8, "value");
  lua_settop (L, self->slot + 1);
}

void machine_repeats_end (lua_State *L, struct machine_repeats *self) {
  if (self->hashes != NULL) {
    raft_buffer_free (self->hashes);
  }
  lua_remove (L, self->slot);
  lua_remove (L, self->slot);
}
