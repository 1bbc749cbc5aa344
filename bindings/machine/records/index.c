/* SPDX-License-Identifier: MIT
**
** index.c - reads the definition of an index from its Lua table, and builds the
** index keys of records (index.h). */

#include "bindings/machine/records/index.h"

#include <string.h>

bool records_has (lua_State *L, int table, enum records_upvalue name) {
  bool has;
  records_push (L, table, name);
  has = lua_toboolean (L, -1);
  lua_pop (L, 1);
  return has;
}

bool records_text_at (lua_State *L, int at, struct wire_view *text) {
  if (lua_type (L, at) != LUA_TSTRING) {
    return false;
  }
  text->data = (const uint8_t *)lua_tolstring (L, at, &text->size);
  return text->size <= INDEX_KEY_BYTES;
}

bool records_index_read (lua_State *L, int table, struct records_index *index) {
  int names = lua_gettop (L) + 1, descending = names + 1, where = names + 2;
  if (!lua_istable (L, table)
      || records_push (L, table, RECORDS_READ) != LUA_TTABLE
      || records_push (L, table, RECORDS_DESCENDING) != LUA_TTABLE
      || records_push (L, table, RECORDS_WHERE) != LUA_TTABLE
      || records_push (L, table, RECORDS_TAG) != LUA_TSTRING
      || !records_text_at (L, -1, &index->tag)) {
    return false;
  }
  for (index->count = 0; index->count < INDEX_COLUMNS; index->count++) {
    struct records_column *column = &index->columns[index->count];
    lua_rawgeti (L, names, index->count + 1);
    if (!records_text_at (L, -1, &column->name)) {
      return lua_isnil (L, -1) && index->count > 0;
    }
    lua_rawgeti (L, descending, index->count + 1);
    column->is_sorted = !lua_isnil (L, -1);
    column->is_descending = lua_toboolean (L, -1);
    if (!column->is_sorted) {
      lua_pushvalue (L, -2);
      lua_rawget (L, where);
      column->wanted = records_scalar_at (L, -1);
    }
    lua_settop (L, where + 1);
  }
  return false;
}

void records_index_key_begin (struct records_index_key *key,
                              struct wire_view tag) {
  memcpy (key->bytes, tag.data, tag.size);
  key->size = tag.size;
}

bool records_index_key_extend (struct records_index_key *key,
                               const struct wire_value *value,
                               bool is_descending) {
  const uint8_t *end
    = records_sortable (value, is_descending, key->bytes + key->size);
  if (end == NULL) {
    return false;
  }
  key->size = (size_t)(end - key->bytes);
  return key->size <= INDEX_KEY_BYTES;
}

/* As in Lua, an integer can equal a float. */
static bool are_equal (const struct wire_value *a, const struct wire_value *b) {
  uint8_t a_bytes[SORTABLE_BYTES], b_bytes[SORTABLE_BYTES];
  const uint8_t *a_end = records_sortable (a, false, a_bytes);
  const uint8_t *b_end = records_sortable (b, false, b_bytes);
  return a_end != NULL && b_end != NULL && a_end - a_bytes == b_end - b_bytes
         && memcmp (a_bytes, b_bytes, (size_t)(a_end - a_bytes)) == 0;
}

bool records_index_key_find (struct records_index_key *key,
                             const struct records_index *index,
                             const struct records_fields *record) {
  records_index_key_begin (key, index->tag);
  for (int at = 0; at < index->count; at++) {
    const struct records_column *column = &index->columns[at];
    const struct wire_value *value = records_find (record, column->name);
    if (value == NULL
        || (!column->is_sorted && !are_equal (value, &column->wanted))) {
      key->size = 0;
      break;
    } else if (column->is_sorted
               && !records_index_key_extend (key, value,
                                             column->is_descending)) {
      return false;
    }
  }
  return true;
}

bool records_index_key_is_taken (const struct records_index_key *key,
                                 const struct tree *entries) {
  struct wire_view start = records_view (key);
  const struct tree_record *next
    = start.size > 0 ? tree_after (entries, &start) : NULL;
  return next != NULL && next->key_size >= start.size
         && memcmp (next->bytes, start.data, start.size) == 0;
}

struct wire_view records_push_index_entry (lua_State *L,
                                           struct records_index_key *key,
                                           struct wire_view primary_key) {
  size_t size = key->size + primary_key.size;
  memcpy (key->bytes + key->size, primary_key.data, primary_key.size);
  lua_pushlstring (L, (const char *)key->bytes, size);
  return (struct wire_view){ (const uint8_t *)lua_tostring (L, -1), size };
}
