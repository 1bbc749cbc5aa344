/* SPDX-License-Identifier: MIT
**
** measure.c - encodes a small value at once, and adds up the size of a large
** one's encoding without making it (measure.h).
**
** Rule: sizes and refusals are part of stored results, so they never change. */

#include "bindings/machine/encode/measure.h"

#include "bindings/compat.h"
#include "bindings/machine/compact/value.h"
#include "bindings/machine/encode/seen.h"

/* The weight of a value estimates the memory of its decoded copy. No Lua stores
** a table, or one of its pairs, in fewer bytes than these. */
#define TABLE_WEIGHT 40
#define PAIR_WEIGHT 8
#define REPEATS_MAX 4294967296.0 /* the weight that repeated tables may have */
#define WEIGHT_MAX 1e30          /* fits a float */
#define BYTES_MAX ((uint64_t)1 << 62) /* two such sizes can be added */

struct measurer {
  lua_State *L;
  struct raft_buffer *scratch;
  /* Most values are trees. To find that out costs far less than to remember
  ** each table, so the first traversal ends at the first repeated table. */
  bool remembers;
  struct seen_set seen;
  double repeats; /* the weight of the tables that were met again */
};

struct extent {
  uint64_t bytes;
  double weight;
  unsigned height; /* levels of tables */
};

static int measure (struct measurer *self, unsigned depth, struct extent *of);

static uint64_t add_bytes (uint64_t a, uint64_t b) {
  return a + b < BYTES_MAX ? a + b : BYTES_MAX;
}

/* Does not read a long string: its head has the same size as text or binary. */
static int measure_scalar (struct measurer *self, int index, uint64_t *bytes) {
  lua_State *L = self->L;
  size_t size = lua_type (L, index) == LUA_TSTRING ? lua_rawlen (L, index) : 0;
  int status;
  if (size > 31) {
    *bytes = (uint64_t)size + (size > 0xffff ? 5 : size > 0xff ? 3 : 2);
    return size > UINT32_MAX ? RAFT_ETOO_LARGE : RAFT_OK;
  }
  self->scratch->size = 0;
  status = binding_value_encode (L, index, self->scratch, NULL);
  *bytes = self->scratch->size;
  return status;
}

/* The keys of a table. An array is encoded without them. */
struct keys {
  uint64_t bytes;
  int64_t count, positive, last;
};

/* Adds the key at stack index -2 to *keys. */
static int measure_key (struct measurer *self, struct keys *keys) {
  int type = lua_type (self->L, -2);
  uint64_t bytes = 0;
  int status = type == LUA_TSTRING || type == LUA_TNUMBER
                 ? measure_scalar (self, -2, &bytes) : RAFT_EINVALID;
  if (status == RAFT_OK && type == LUA_TNUMBER) {
    struct wire_cursor cursor = { self->scratch->data, self->scratch->size, 0 };
    struct wire_value key;
    if (wire_cursor_next (&cursor, &key) != RAFT_OK
        || key.type != WIRE_INTEGER) {
      return RAFT_EINVALID;
    }
    keys->positive += key.integer > 0;
    keys->last = key.integer > keys->last ? key.integer : keys->last;
  }
  keys->bytes = add_bytes (keys->bytes, bytes);
  keys->count++;
  return status;
}

/* A table that contains itself exceeds the limit on the depth. */
static int measure_table (struct measurer *self, unsigned depth,
                          struct extent *of) {
  lua_State *L = self->L;
  struct keys keys = { 0 };
  if (depth == WIRE_VALUE_DEPTH) {
    return RAFT_EINVALID;
  }
  for (lua_pushnil (L); lua_next (L, -2) != 0; lua_pop (L, 1)) {
    struct extent value = { 0 };
    int status = measure_key (self, &keys);
    if (status == RAFT_OK) {
      status = measure (self, depth + 1, &value);
    }
    if (status != RAFT_OK) {
      return status;
    }
    of->bytes = add_bytes (of->bytes, value.bytes);
    of->weight += value.weight;
    of->height = value.height > of->height ? value.height : of->height;
  }
  if (keys.positive != keys.count || keys.last != keys.count) {
    of->bytes = add_bytes (of->bytes, keys.bytes);
  }
  of->bytes += keys.count > 0xffff ? 5 : keys.count > 15 ? 3 : 1;
  of->weight += TABLE_WEIGHT + PAIR_WEIGHT * (double)keys.count;
  of->height++;
  return RAFT_OK;
}

static int measure_compact (struct measurer *self,
                            const struct compact_map *map, struct extent *of) {
  struct compact_pairs pairs = compact_map_freeze (map);
  struct compact_encoder encoder;
  int status;
  self->scratch->size = 0;
  status = compact_encoder_open (&encoder, &pairs, self->scratch);
  of->bytes = self->scratch->size;
  while (status == RAFT_OK && encoder.left > 0) {
    self->scratch->size = 0;
    status = compact_encoder_step (&encoder, self->scratch);
    of->bytes += self->scratch->size;
  }
  compact_encoder_close (&encoder);
  of->weight = TABLE_WEIGHT + PAIR_WEIGHT * (double)compact_map_count (map);
  of->height = compact_map_depth (map);
  return status;
}

/* Measures the table on top of the stack, or the compact map 'map'. */
static int measure_contents (struct measurer *self, unsigned depth,
                             const struct compact_map *map, struct extent *of) {
  return map != NULL ? measure_compact (self, map, of)
                     : measure_table (self, depth, of);
}

static int measure_once (struct measurer *self, unsigned depth,
                         const struct compact_map *map, struct extent *of) {
  struct seen_table table = { .address = lua_topointer (self->L, -1) };
  const struct seen_table *seen
    = machine_seen_find (&self->seen, table.address);
  int status;
  if (seen != NULL) {
    *of = (struct extent){ seen->result, (double)seen->weight, seen->height };
    self->repeats += of->weight;
    return RAFT_OK;
  }
  status = measure_contents (self, depth, map, of);
  table.result = of->bytes;
  table.weight = (float)(of->weight < WEIGHT_MAX ? of->weight : WEIGHT_MAX);
  table.height = of->height;
  return status != RAFT_OK ? status : machine_seen_add (&self->seen, table);
}

/* Measures the value on top of the stack, which 'depth' tables enclose. *of
** must be zero. Returns RAFT_EBUSY if a repeated table ends the traversal. */
static int measure (struct measurer *self, unsigned depth, struct extent *of) {
  lua_State *L = self->L;
  const struct compact_map *map = machine_compact_test (L, -1);
  int status;
  if (map == NULL && !lua_istable (L, -1)) {
    return measure_scalar (self, -1, &of->bytes);
  }
  if (self->remembers) {
    status = measure_once (self, depth, map, of);
  } else {
    status = machine_seen_mark (&self->seen, lua_topointer (L, -1));
    if (status == RAFT_OK) {
      status = measure_contents (self, depth, map, of);
    }
  }
  return status == RAFT_OK && depth + of->height > WIRE_VALUE_DEPTH
           ? RAFT_EINVALID : status;
}

static int traverse (struct measurer *self, int index, uint64_t *size) {
  lua_State *L = self->L;
  struct extent whole = { 0 };
  int top = lua_gettop (L), status;
  luaL_checkstack (L, 2 * WIRE_VALUE_DEPTH + 16, "value");
  self->scratch = binding_buffer_push (L);
  self->seen = (struct seen_set){ .slots = binding_buffer_push (L) };
  lua_pushvalue (L, index);
  status = measure (self, 0, &whole);
  raft_buffer_free (self->scratch);
  raft_buffer_free (self->seen.slots);
  lua_settop (L, top);
  *size = whole.bytes;
  return status;
}

int machine_encode_small (lua_State *L, int index, struct raft_buffer *out,
                          uint64_t *size, struct raft_detail *detail) {
  struct measurer measurer = { .L = L };
  size_t start = out->size;
  bool has_late_table;
  int status = binding_value_encode_small (L, index, MACHINE_SMALL_BYTES, out,
                                           &has_late_table, detail);
  *size = out->size - start;
  if (status != RAFT_EBUSY) {
    return status;
  }
  index = lua_absindex (L, index);
  status = traverse (&measurer, index, size);
  if (status == RAFT_EBUSY) {
    measurer.remembers = true;
    status = traverse (&measurer, index, size);
  }
  if (status == RAFT_EINVALID) {
    binding_value_explain (L, index, detail);
  } else if (status == RAFT_OK && has_late_table
             && measurer.repeats > REPEATS_MAX) {
    return raft_fail (detail, RAFT_EINVALID, "it holds the same tables at so "
                      "many places that their copies would not fit the memory");
  }
  return status;
}

int machine_encode_value (lua_State *L, int index, struct raft_buffer *out,
                          struct raft_detail *detail) {
  uint64_t size;
  int status = machine_encode_small (L, index, out, &size, detail);
  return status == RAFT_OK && size > MACHINE_SMALL_BYTES
           ? binding_value_encode (L, index, out, detail) : status;
}
