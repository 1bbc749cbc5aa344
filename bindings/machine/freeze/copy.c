/* SPDX-License-Identifier: MIT
**
** copy.c - copies and hashes a Lua value in one pass. */

#include "bindings/machine/freeze/copy.h"

#include "bindings/machine/compact/compact.h"
#include "bindings/machine/freeze/hash.h"
#include "bindings/value/value.h"
#include "wire/value.h"

struct copier {
  lua_State *L;
  struct raft_buffer *out;
  bool keeps; /* false: only compute the hash, with 'out' as scratch space */
  unsigned depth;
  struct machine_copy *copy;
};

static int copy_table (struct copier *copier, uint64_t *hash);

static int copy_string (struct copier *copier, int index, uint64_t *hash) {
  size_t size;
  const char *text = lua_tolstring (copier->L, index, &size);
  *hash = value_hash_string (text, size);
  return copier->keeps ? wire_value_binary (copier->out, text, size) : RAFT_OK;
}

/* Copies and hashes a boolean, number or null. If 'value' is not NULL, it also
** receives the scalar. */
static int copy_scalar (struct copier *copier, int index, uint64_t *hash,
                        struct wire_value *value) {
  struct raft_buffer *out = copier->out;
  size_t start = out->size;
  int status = binding_value_encode (copier->L, index, out, NULL);
  struct wire_cursor cursor = { out->data, out->size, start };
  if (status != RAFT_OK) {
    return status;
  }
  *hash = value_hash_scalar (out->data + start, out->size - start);
  out->size = copier->keeps ? out->size : start;
  return value != NULL ? wire_cursor_next (&cursor, value) : RAFT_OK;
}

static int copy_userdata (struct copier *copier, uint64_t *hash) {
  const struct compact_map *map = machine_compact_test (copier->L, -1);
  struct machine_copy *copy = copier->copy;
  struct copy_table table = { .is_compact = true };
  uint8_t head[1 + sizeof table] = { COPY_TABLE };
  if (map == NULL) {
    return copy_scalar (copier, -1, hash, NULL);
  } else if (copier->depth + compact_map_depth (map) > WIRE_VALUE_DEPTH) {
    return RAFT_EINVALID;
  }
  *hash = compact_map_hash (map);
  if (!copier->keeps) {
    return RAFT_OK;
  }
  if (raft_reserve (&raft_memory_plain, (void **)&copy->maps,
                    &copy->map_capacity, copy->map_count + 1,
                    sizeof *copy->maps) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  table.end = copier->out->size + sizeof head;
  table.count = (uint32_t)copy->map_count;
  copy->maps[copy->map_count++] = compact_map_freeze (map);
  memcpy (head + 1, &table, sizeof table);
  return raft_buffer_append (copier->out, head, sizeof head);
}

static int copy_top (struct copier *copier, uint64_t *hash) {
  switch (lua_type (copier->L, -1)) {
    case LUA_TSTRING: return copy_string (copier, -1, hash);
    case LUA_TTABLE: return copy_table (copier, hash);
    case LUA_TUSERDATA: return copy_userdata (copier, hash);
    default: return copy_scalar (copier, -1, hash, NULL);
  }
}

/* Copies the table key at stack index -2. Updates *last, from which the caller
** decides whether the table is an array: *last is the highest key so far, or
** INT64_MAX once a key was not a positive integer. */
static int copy_key (struct copier *copier, uint64_t *hash, int64_t *last) {
  struct wire_value key;
  int type = lua_type (copier->L, -2);
  int status;
  if (type != LUA_TNUMBER) {
    *last = INT64_MAX;
    return type == LUA_TSTRING ? copy_string (copier, -2, hash) : RAFT_EINVALID;
  }
  status = copy_scalar (copier, -2, hash, &key);
  if (status != RAFT_OK || key.type != WIRE_INTEGER) {
    return status != RAFT_OK ? status : RAFT_EINVALID;
  }
  *last = key.integer < 1 ? INT64_MAX
                          : key.integer > *last ? key.integer : *last;
  return RAFT_OK;
}

/* Copies and hashes the table on top of the stack. A table that contains itself
** needs no separate check, because it exceeds the depth limit. */
static int copy_table (struct copier *copier, uint64_t *hash) {
  static const uint8_t blank[1 + sizeof (struct copy_table)] = { COPY_TABLE };
  lua_State *L = copier->L;
  struct copy_table table = { 0 };
  size_t start = copier->out->size;
  uint64_t sum = 0;
  int64_t last = 0;
  if (copier->depth == WIRE_VALUE_DEPTH) {
    return RAFT_EINVALID;
  }
  if (copier->keeps
      && raft_buffer_append (copier->out, blank, sizeof blank) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  copier->depth++;
  for (lua_pushnil (L); lua_next (L, -2) != 0; lua_pop (L, 1)) {
    uint64_t key = 0, value = 0;
    int status;
    /* Prefetch the value, so that it is loaded into the processor's cache while
    ** the key is being copied. */
    __builtin_prefetch (lua_topointer (L, -1));
    status = copy_key (copier, &key, &last);
    if (status == RAFT_OK) {
      status = copy_top (copier, &value);
    }
    if (status != RAFT_OK) {
      return status;
    }
    sum += value_hash_pair (key, value);
    table.count++;
  }
  copier->depth--;
  *hash = value_hash_table (sum);
  if (copier->keeps) {
    table.end = copier->out->size;
    table.is_array = table.count > 0
                       ? last == table.count
                       : !binding_value_is_map (L, lua_gettop (L));
    memcpy (copier->out->data + start + 1, &table, sizeof table);
  }
  return RAFT_OK;
}

void machine_copy_init (struct machine_copy *copy) {
  *copy = (struct machine_copy){ .maps = NULL };
  raft_buffer_init (&copy->bytes, &raft_memory_plain);
}

void machine_copy_free (struct machine_copy *copy) {
  for (size_t at = 0; at < copy->map_count; at++) {
    compact_pairs_clear (&copy->maps[at]);
  }
  raft_release (&raft_memory_plain, copy->maps,
                copy->map_capacity * sizeof *copy->maps);
  raft_buffer_free (&copy->bytes);
  machine_copy_init (copy);
}

int machine_copy_value (lua_State *L, struct machine_copy *out, uint64_t *hash,
                        struct raft_detail *detail) {
  struct copier copier = { .L = L, .keeps = out != NULL, .copy = out };
  int top = lua_gettop (L);
  int status;
  luaL_checkstack (L, 2 * WIRE_VALUE_DEPTH + 16, "value");
  if (out != NULL) {
    copier.out = &out->bytes;
  } else {
    copier.out = binding_buffer_push (L);
    lua_pushvalue (L, top);
  }
  status = copy_top (&copier, hash);
  if (status == RAFT_EINVALID && detail != NULL) {
    /* Run the ordinary encoder just for its error message, which names the path
    ** of the invalid value. */
    (void)binding_value_encode (L, top, copier.out, detail);
  }
  lua_settop (L, top);
  return status;
}
