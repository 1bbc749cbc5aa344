/* SPDX-License-Identifier: MIT
**
** index.h - reads the definition of an index, and finds a record's key in it.
**
** A collection consists of two compact maps, which are sorted by the bytes of
** their keys. An "index key" is the tag of an index, followed by the record's
** values in an encoding that sorts (sortable.h). The map 'rows' has each record
** under its "primary key", which is built in the same way. The map 'entries'
** holds the other indexes: an "index entry" is an index key followed by the
** primary key. lua/raft/records/store.lua defines this layout, and calls an
** index key a place, and a primary key a row.
**
** A machine can pass any table as a definition. So these functions check each
** value, call no metamethod, and never take the length of a table. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_INDEX_H
#define RAFT_BINDINGS_MACHINE_RECORDS_INDEX_H

#include "bindings/machine/compact/tree.h"
#include "bindings/machine/records/fields.h"
#include "bindings/machine/records/sortable.h"

/* Anything larger is left to the library's Lua code. */
#define INDEX_COLUMNS 16
#define INDEX_KEY_BYTES 2048

/* The upvalues of each primitive: the machine, then the names of fields. */
enum records_upvalue {
  RECORDS_MACHINE = 1, RECORDS_ROWS, RECORDS_ENTRIES, RECORDS_KEY,
  RECORDS_INDEXES, RECORDS_LAST_ID, RECORDS_TAG, RECORDS_READ,
  RECORDS_DESCENDING, RECORDS_WHERE, RECORDS_IS_UNIQUE, RECORDS_IS_NUMBERED,
  RECORDS_UPVALUES = RECORDS_IS_NUMBERED
};

struct records_index {
  struct wire_view tag;
  int count;
  struct records_column {
    struct wire_view name;
    bool is_sorted, is_descending;
    struct wire_value wanted; /* unless it is sorted */
  } columns[INDEX_COLUMNS];
};

struct records_index_key {
  size_t size; /* 0: the index leaves the record out */
  /* room for a value or a primary key */
  uint8_t bytes[INDEX_KEY_BYTES + SORTABLE_BYTES];
};

static inline struct wire_view records_view (
  const struct records_index_key *of) {
  return (struct wire_view){ of->bytes, of->size };
}

/* Pushes a field of a table, and returns its type. */
static inline int records_push (lua_State *L, int table,
                                enum records_upvalue name) {
  lua_pushvalue (L, lua_upvalueindex ((int)name));
#if LUA_VERSION_NUM >= 503
  return lua_rawget (L, table);
#else
  lua_rawget (L, table);
  return lua_type (L, -1);
#endif
}

/* Returns whether a field of a table is true. */
bool records_has (lua_State *L, int table, enum records_upvalue name);
/* Returns false unless the value is a string of at most INDEX_KEY_BYTES. */
bool records_text_at (lua_State *L, int at, struct wire_view *text);
/* Returns false if the value at 'table' is no index. Pushes up to 7 values,
** which keep the strings of the result alive. */
bool records_index_read (lua_State *L, int table, struct records_index *index);

void records_index_key_begin (struct records_index_key *key,
                              struct wire_view tag);
/* These two return false if a value has no encoding, or does not fit. */
bool records_index_key_extend (struct records_index_key *key,
                               const struct wire_value *value,
                               bool is_descending);
bool records_index_key_find (struct records_index_key *key,
                             const struct records_index *index,
                             const struct records_fields *record);
/* Returns whether some record has an entry with this key. */
bool records_index_key_is_taken (const struct records_index_key *key,
                                 const struct tree *entries);
/* Pushes key .. primary_key, and returns that string. */
struct wire_view records_push_index_entry (lua_State *L,
                                           struct records_index_key *key,
                                           struct wire_view primary_key);

#endif
