/* SPDX-License-Identifier: MIT
**
** copy.c - copies and hashes a Lua value in one pass. */

#include "bindings/machine/freeze/copy.h"

#include "base/checksum.h"
#include "bindings/value/value.h"
#include "wire/value.h"

enum { SALT_SCALAR, SALT_STRING, SALT_TABLE };

struct copier {
  lua_State *L;
  struct raft_buffer *out;
  bool keeps; /* false: 'out' only holds the scalar that is being hashed */
  unsigned depth;
};

static int copy_table (struct copier *copier, uint64_t *hash);

static int copy_string (struct copier *copier, int index, uint64_t *hash) {
  size_t size;
  const char *text = lua_tolstring (copier->L, index, &size);
  *hash = raft_checksum (text, size, SALT_STRING);
  return copier->keeps ? wire_value_binary (copier->out, text, size) : RAFT_OK;
}

/* Copies anything but a table or string, and decodes it into *value unless
** that is NULL. */
static int copy_scalar (struct copier *copier, int index, uint64_t *hash,
                        struct wire_value *value) {
  struct raft_buffer *out = copier->out;
  size_t start = out->size;
  int status = binding_value_encode (copier->L, index, out, NULL);
  struct wire_cursor cursor = { out->data, out->size, start };
  if (status != RAFT_OK) {
    return status;
  }
  *hash = raft_checksum (out->data + start, out->size - start, SALT_SCALAR);
  out->size = copier->keeps ? out->size : start;
  return value != NULL ? wire_cursor_next (&cursor, value) : RAFT_OK;
}

static int copy_top (struct copier *copier, uint64_t *hash) {
  switch (lua_type (copier->L, -1)) {
    case LUA_TSTRING: return copy_string (copier, -1, hash);
    case LUA_TTABLE: return copy_table (copier, hash);
    default: return copy_scalar (copier, -1, hash, NULL);
  }
}

/* Copies the key below the top of the stack. *last is the highest key so far,
** or INT64_MAX after a key that cannot be an array index. */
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

/* A table that contains itself fails at the limit of the depth. */
static int copy_table (struct copier *copier, uint64_t *hash) {
  static const uint8_t blank[1 + sizeof (struct copy_table)] = { COPY_TABLE };
  lua_State *L = copier->L;
  struct copy_table table = { 0, 0, 0 };
  size_t start = copier->out->size;
  uint64_t sum = SALT_TABLE;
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
    int status = copy_key (copier, &key, &last);
    if (status == RAFT_OK) {
      status = copy_top (copier, &value);
    }
    if (status != RAFT_OK) {
      return status;
    }
    sum += raft_mix (raft_mix (key) + value);
    table.count++;
  }
  copier->depth--;
  *hash = raft_mix (sum);
  if (copier->keeps) {
    table.end = copier->out->size;
    table.is_array = table.count > 0
                       ? last == table.count
                       : !binding_value_is_map (L, lua_gettop (L));
    memcpy (copier->out->data + start + 1, &table, sizeof table);
  }
  return RAFT_OK;
}

int machine_copy_value (lua_State *L, struct raft_buffer *out, uint64_t *hash,
                        struct raft_detail *detail) {
  struct copier copier = { L, out, out != NULL, 0 };
  int top = lua_gettop (L);
  int status;
  luaL_checkstack (L, 2 * WIRE_VALUE_DEPTH + 16, "value");
  if (out == NULL) {
    copier.out = binding_buffer_push (L);
    lua_pushvalue (L, top);
  }
  status = copy_top (&copier, hash);
  if (status == RAFT_EINVALID && detail != NULL) {
    /* The encoder fails too, and writes the path of the value to *detail. */
    (void)binding_value_encode (L, top, copier.out, detail);
  }
  lua_settop (L, top);
  return status;
}
