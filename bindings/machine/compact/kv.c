/* SPDX-License-Identifier: MIT
**
** kv.c - a fast path for get, set and delete of raft.kv that works directly on
** encoded commands.
**
** lua/raft/kv.lua defines the results, and spec/lua/machine/kv_twin_spec.lua
** checks that this file gives the same ones. A machine that requires or copies
** kv.lua may replace the methods of kv.lua or access the stored data directly,
** so the fast path is used only if the machine's source is exactly kv.lua, or
** one of its frozen predecessors. */

#include <stdio.h>

#include "bindings/machine/common/slots.h"
#include "bindings/machine/compact/compact.h"
#include "bindings/machine/compact/value.h"

/* The source hashes (lua_machine.source_hash) by which an unmodified
** lua/raft/kv.lua and its predecessors in lua/raft/machine are recognised. They
** differ only for commands that are left to Lua. */
#define KV_SOURCE_HASH UINT64_C (0xf0bc74383619ddf1)
#define KV_4_SOURCE_HASH UINT64_C (0xe41c2d8b432c6ff3)
#define KV_3_SOURCE_HASH UINT64_C (0xb18f5ac6cddb9fae)
#define KV_2_SOURCE_HASH UINT64_C (0xce406edff647d05c)

/* Calls the method 'compact' of the instance on top of the stack. */
static void make_compact (lua_State *L) {
  lua_getfield (L, -1, "compact");
  lua_pushvalue (L, -2);
  lua_call (L, 1, 0);
}

/* Creates an instance with the original constructor (upvalue 1) and switches
** its storage to a compact map. */
static int new_compact (lua_State *L) {
  lua_pushvalue (L, lua_upvalueindex (1));
  lua_call (L, 0, 1);
  make_compact (L);
  return 1;
}

void machine_compact_opened (lua_State *L, struct lua_machine *self) {
  self->compact.is_kv = (self->source_hash == KV_SOURCE_HASH
                         || self->source_hash == KV_4_SOURCE_HASH
                         || self->source_hash == KV_3_SOURCE_HASH
                         || self->source_hash == KV_2_SOURCE_HASH)
                        && !self->member_options->commands
                        && !self->member_options->describes;
  if (self->compact.is_kv) {
    lua_getfield (L, -1, "instance");
    make_compact (L);
    lua_pop (L, 1);
    lua_getfield (L, -1, "new");
    lua_pushcclosure (L, new_compact, 1);
    lua_setfield (L, -2, "new");
  }
  self->compact.starts_with_maps = self->compact.has_maps;
}

struct compact_map *machine_kv_map (lua_State *L, struct lua_machine *self) {
  struct compact_map *map = NULL;
  if (self->compact.is_kv) {
    lua_getfield (L, MACHINE_SLOT_INSTANCE, "map");
    map = machine_compact_test (L, -1);
    lua_pop (L, 1);
  }
  return map;
}

void machine_kv_refuse_unreadable (lua_State *L, const struct lua_machine *self,
                                   size_t size) {
  if (self->source_hash == KV_SOURCE_HASH
      || self->source_hash == KV_4_SOURCE_HASH) {
    char message[120];
    snprintf (message, sizeof message,
              "expected a value of at most 1 MiB, so that it can be read back,"
              " got %zu bytes", size);
    lua_pushstring (L, message);
    lua_error (L);
  }
}

/* If the command begins with the bytes 'start', moves the cursor past them and
** returns true. */
static inline bool begins_with (struct wire_cursor *cursor, const char *start) {
  size_t size = strlen (start);
  if (cursor->size < size || memcmp (cursor->data, start, size) != 0) {
    return false;
  }
  cursor->at = size;
  return true;
}

static bool read_key (struct wire_cursor *cursor, struct compact_key *key) {
  struct wire_value value;
  if (wire_cursor_next (cursor, &value) != RAFT_OK) {
    return false;
  } else if (value.type == WIRE_STRING) {
    *key = (struct compact_key){ .text = { value.data, value.count } };
    return true;
  } else if (value.type == WIRE_INTEGER) {
    *key = (struct compact_key){ .integer = value.integer };
    return value.integer > -WIRE_INTEGER_LIMIT
           && value.integer < WIRE_INTEGER_LIMIT;
  }
  return false;
}

/* Returns whether 'rest', the part of a "set" command after the key, is one
** value that an answer can hold, and that can be stored without re-encoding.
** For a table the whole command is checked, because the enclosing array counts
** towards the nesting limit. */
static bool is_storable (struct wire_cursor cursor, struct wire_view rest) {
  struct wire_value head;
  if (rest.size > MACHINE_RESULT_MAX
      || wire_cursor_next (&cursor, &head) != RAFT_OK
      || head.type == WIRE_NIL) {
    return false;
  } else if (head.type == WIRE_ARRAY || head.type == WIRE_MAP) {
    rest = (struct wire_view){ cursor.data, cursor.size };
  }
  return machine_compact_is_exact (rest);
}

/* Returns whether the key's current value, which the command will return, is
** within the size limit for results. If not, kv.lua runs the command, and the
** usual error is raised when the command's result is encoded. */
static bool answer_fits (const struct compact_map *map,
                         const struct compact_key *key) {
  const struct tree_record *old
    = map->largest > MACHINE_RESULT_MAX ? compact_map_find (map, key) : NULL;
  return old == NULL || old->value_size <= MACHINE_RESULT_MAX;
}

bool machine_kv_perform (lua_State *L, struct compact_map *map, bool is_query,
                         const struct machine_entry *entry,
                         struct raft_buffer *answer) {
  struct wire_cursor cursor = { entry->payload, entry->payload_size, 0 };
  /* The two escaped bytes are the MessagePack headers of the command array and
  ** of the operation name. */
  bool is_get = begins_with (&cursor, "\x92\xa3" "get");
  bool is_set = !is_query && begins_with (&cursor, "\x93\xa3" "set");
  bool is_delete = !is_query && begins_with (&cursor, "\x92\xa6" "delete");
  struct compact_key key;
  struct wire_view rest;
  if (!(is_get || is_set || is_delete) || !read_key (&cursor, &key)
      || !answer_fits (map, &key)) {
    return false;
  }
  rest = (struct wire_view){ cursor.data + cursor.at, cursor.size - cursor.at };
  if (is_set ? !is_storable (cursor, rest) : rest.size > 0) {
    return false;
  } else if (is_get) {
    return machine_compact_answer (compact_map_find (map, &key), answer)
           == RAFT_OK;
  }
  machine_compact_set (L, map, &key, rest, answer);
  return true;
}
