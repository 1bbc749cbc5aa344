/* SPDX-License-Identifier: MIT
**
** selection.c - counts a range of an index, and reads a page of its records.
**
** If the handler of a query returns a page by a tail call, no Lua code can see
** its records. They then go into the answer as they are stored, without being
** decoded, but take the same steps. */

#include "bindings/machine/records/selection.h"

#include <string.h>

#include "bindings/machine/compact/range.h"
#include "bindings/machine/compact/value.h"
#include "bindings/machine/internal.h"

/* These equal the limits of the library's Lua code. */
#define PAGE_RECORDS 1000
#define PAGE_BYTES (512 * 1024)
#define RECORD_DEPTH 32

#define STEPS_PER_RANGE 2
#define STEPS_PER_RECORD 4

/* The arguments of read_page. machine_copies_on_read needs the rows first. */
enum page_stack {
  PAGE_ROWS = 1, PAGE_MAP, PAGE_LOW, PAGE_HIGH, PAGE_IS_REVERSED, PAGE_LIMIT,
  PAGE_HEAD
};

struct page {
  unsigned count;
  size_t bytes;  /* of the records */
  bool has_more; /* the range has a record after the page */
  const struct tree_record *positions[PAGE_RECORDS + 1];
  const struct tree_record *records[PAGE_RECORDS];
};

static struct lua_machine *self_of (lua_State *L) {
  return lua_touserdata (L, lua_upvalueindex (1));
}

static bool read_text (lua_State *L, int at, struct wire_view *text) {
  if (lua_type (L, at) != LUA_TSTRING) {
    return false;
  }
  text->data = (const uint8_t *)lua_tolstring (L, at, &text->size);
  return true;
}

/* Reads a map and two keys, from the stack index 'at' on. Returns the map, or
** NULL if an argument is wrong. */
static const struct compact_map *read_range (lua_State *L, int at,
                                             struct tree_range *range) {
  if (!read_text (L, at + 1, &range->low)
      || !read_text (L, at + 2, &range->high)) {
    return NULL;
  }
  return machine_compact_test (L, at);
}

static int count_range (lua_State *L) {
  struct tree_range range = { .is_reversed = false };
  const struct compact_map *map = read_range (L, 1, &range);
  if (map == NULL) {
    return 0;
  }
  machine_steps_take (L, &self_of (L)->steps, STEPS_PER_RANGE);
  lua_pushinteger (L,
                   (lua_Integer)tree_range_count (&map->pairs.strings, &range));
  return 1;
}

/* ---- finding the records of a page ------------------------------------- */

/* An entry's value is the length of the primary key with which its key ends.
** Returns NULL if the entry is damaged. */
static const struct tree_record *record_of (
  const struct compact_map *rows, const struct tree_record *index_entry) {
  struct wire_cursor cursor
    = { tree_record_value (index_entry).data, index_entry->value_size, 0 };
  uint64_t size;
  if (wire_cursor_unsigned (&cursor, index_entry->key_size, &size) != RAFT_OK) {
    return NULL;
  }
  return tree_find (&rows->pairs.strings, (struct wire_view){
    index_entry->bytes + (index_entry->key_size - size), (size_t)size });
}

/* Returns what raft.size_of does, which counts one byte more for a short string
** that is not ASCII. */
static size_t size_of (const struct tree_record *record) {
  struct wire_cursor cursor
    = { tree_record_value (record).data, record->value_size, 0 };
  struct wire_value value;
  size_t size = cursor.size;
  for (size_t start = 0; wire_cursor_next (&cursor, &value) == RAFT_OK;
       start = cursor.at) {
    unsigned bits = 0;
    if (value.type == WIRE_STRING && cursor.at - start == value.count + 1) {
      for (size_t at = 0; at < value.count; at++) {
        bits |= value.data[at];
      }
    }
    size += bits > 0x7f;
  }
  return size;
}

/* Ends the page before the record with which it would exceed PAGE_BYTES. */
static void cut (struct page *page) {
  size_t size = 0;
  page->bytes = 0;
  for (unsigned at = 0; at < page->count; at++) {
    size += size_of (page->records[at]);
    if (size > PAGE_BYTES) {
      page->count = at;
      page->has_more = true;
      return;
    }
    page->bytes += page->records[at]->value_size;
  }
}

/* Returns false if the collection is damaged. */
static bool fill (struct page *page, const struct compact_map *rows,
                  const struct compact_map *map, const struct tree_range *range,
                  unsigned limit) {
  unsigned found
    = tree_range_list (&map->pairs.strings, range, page->positions, limit + 1);
  page->has_more = found > limit;
  page->count = 0;
  page->bytes = 0;
  while (page->count < found && page->count < limit
         && page->bytes <= PAGE_BYTES) {
    const struct tree_record *position = page->positions[page->count];
    const struct tree_record *record
      = map == rows ? position : record_of (rows, position);
    if (record == NULL) {
      return false;
    }
    page->records[page->count++] = record;
    page->bytes += record->value_size;
  }
  if (page->bytes > PAGE_BYTES / 2) { /* size_of is below twice the bytes */
    cut (page);
  }
  return (page->count > 0 || !page->has_more)
         && rows->types[WIRE_MAP] == compact_map_count (rows)
         && compact_map_depth (rows) <= 1 + RECORD_DEPTH;
}

/* ---- returning a page -------------------------------------------------- */

/* Returns whether the caller is Selection:page, and only tail calls have led
** there from the handler of a query. */
static bool is_answer (lua_State *L) {
  const struct lua_machine *self = self_of (L);
  lua_Debug call;
  int level = 1;
  bool is_answerer;
  if (self->undo_log.depth != 2 || self->transactions.answerer == NULL
      || !lua_getstack (L, level, &call) || !lua_getinfo (L, "S", &call)
      || strcmp (call.source, "@raft/records/selection.lua") != 0) {
    return false;
  }
  do { /* Lua 5.1 has a level for each tail call */
    if (!lua_getstack (L, ++level, &call)) {
      return false;
    }
    (void)lua_getinfo (L, "S", &call);
  } while (strcmp (call.what, "tail") == 0);
  (void)lua_getinfo (L, "f", &call);
  is_answerer = lua_tocfunction (L, -1) == self->transactions.answerer;
  lua_pop (L, 1);
  return is_answerer;
}

static void push_encoded (lua_State *L, const struct page *page) {
  uint8_t space[16];
  struct raft_buffer head = { .data = space, .capacity = sizeof space };
  uint8_t *end;
  (void)wire_value_array (&head, page->count);
  end = lua_newuserdata (L, head.size + page->bytes);
  memcpy (end, head.data, head.size);
  end += head.size;
  for (unsigned at = 0; at < page->count; at++) {
    struct wire_view value = tree_record_value (page->records[at]);
    memcpy (end, value.data, value.size);
    end += value.size;
  }
  luaL_newmetatable (L, BINDING_ENCODED);
  lua_setmetatable (L, -2);
}

static void push_decoded (lua_State *L, const struct page *page) {
  struct lua_machine *self = self_of (L);
  const struct compact_map *rows = machine_compact_test (L, PAGE_ROWS);
  lua_createtable (L, (int)page->count, 0);
  for (unsigned at = 0; at < page->count; at++) {
    const struct tree_record *record = page->records[at];
    struct wire_view value = tree_record_value (record);
    struct compact_key key = { .text = tree_record_key (record) };
    machine_lost_changes_read (L, self, rows, &key, value);
    if (self->compact.copies.limit > 0) {
      lua_pushlstring (L, (const char *)record->bytes, record->key_size);
      lua_insert (L, -2);
      machine_copies_on_read (L, self, value);
      lua_remove (L, -2);
    }
    lua_rawseti (L, -2, (int)at + 1);
  }
}

static void add_hex (luaL_Buffer *out, struct wire_view bytes) {
  for (size_t at = 0; at < bytes.size; at++) {
    luaL_addchar (out, "0123456789abcdef"[bytes.data[at] >> 4]);
    luaL_addchar (out, "0123456789abcdef"[bytes.data[at] & 15]);
  }
}

static void push_cursor (lua_State *L, struct wire_view head,
                         struct wire_view position) {
  luaL_Buffer cursor;
  machine_steps_take (L, &self_of (L)->steps,
                      (head.size + position.size) / STEP_SCANNED_BYTES);
  luaL_buffinit (L, &cursor);
  add_hex (&cursor, head);
  add_hex (&cursor, position);
  luaL_pushresult (&cursor);
}

static int read_page (lua_State *L) {
  struct tree_range range
    = { .is_reversed = lua_toboolean (L, PAGE_IS_REVERSED) };
  const struct compact_map *map = read_range (L, PAGE_MAP, &range);
  const struct compact_map *rows = machine_compact_test (L, PAGE_ROWS);
  lua_Number limit = lua_type (L, PAGE_LIMIT) == LUA_TNUMBER
                       ? lua_tonumber (L, PAGE_LIMIT) : 0;
  struct wire_view head;
  struct page page;
  uint64_t steps = STEPS_PER_RANGE;
  if (map == NULL || rows == NULL || !(limit >= 1 && limit <= PAGE_RECORDS)
      || !read_text (L, PAGE_HEAD, &head)
      || !fill (&page, rows, map, &range, (unsigned)limit)) {
    return 0;
  }
  for (unsigned at = 0; at < page.count; at++) {
    steps += STEPS_PER_RECORD
             + page.records[at]->value_size / STEP_SCANNED_BYTES;
  }
  machine_steps_take (L, &self_of (L)->steps, steps);
  if (is_answer (L)) {
    push_encoded (L, &page);
  } else {
    push_decoded (L, &page);
  }
  if (!page.has_more) {
    return 1;
  }
  push_cursor (L, head, tree_record_key (page.positions[page.count - 1]));
  return 2;
}

void machine_selection_add (lua_State *L, struct lua_machine *self) {
  lua_pushlightuserdata (L, self);
  lua_pushcclosure (L, count_range, 1);
  lua_setfield (L, -2, "count_range");
  lua_pushlightuserdata (L, self);
  lua_pushcclosure (L, read_page, 1);
  lua_setfield (L, -2, "read_page");
}
