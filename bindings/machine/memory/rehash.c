/* SPDX-License-Identifier: MIT
**
** rehash.c - counts the fields that tables gain or lose in a full state, and
** makes Lua shrink those tables (rehash.h). */

#include "bindings/machine/memory/rehash.h"

#include <limits.h>

#include "bindings/machine/internal.h"

/* Keys in the registry, of tables whose keys are weak. */
#define COUNTS_KEY "raft.rehash.counts"
#define DUE_KEY "raft.rehash.due" /* the counts that have just become round */

#define COUNT_MIN 16 /* a smaller table has too little to give */
/* Beyond any array part. Lua 5.5 resizes that only for an integer key. */
#define FIRST_PROBE (1 << 30)

static void push_weak (lua_State *L, const char *key) {
  lua_getfield (L, LUA_REGISTRYINDEX, key);
  if (lua_isnil (L, -1)) {
    lua_pop (L, 1);
    lua_newtable (L);
    lua_newtable (L);
    lua_pushliteral (L, "k");
    lua_setfield (L, -2, "__mode");
    lua_setmetatable (L, -2);
    lua_pushvalue (L, -1);
    lua_setfield (L, LUA_REGISTRYINDEX, key);
  }
}

static void set_count (lua_State *L, const char *key, int table,
                       lua_Integer count) {
  push_weak (L, key);
  lua_pushvalue (L, table);
  lua_pushinteger (L, count);
  lua_rawset (L, -3);
  lua_pop (L, 1);
}

/* Eight counts between two powers of two are round. Only those are compared
** with the fields of their table, since that takes a traversal. */
static bool is_round (lua_Integer count) {
  return count / (count & -count) < 16;
}

void machine_rehash_note (lua_State *L, struct lua_machine *self, int table) {
  lua_Integer count;
  push_weak (L, COUNTS_KEY);
  lua_pushvalue (L, table);
  lua_rawget (L, -2);
  count = lua_tointeger (L, -1) + 1;
  lua_pop (L, 2);
  self->rehash.has_counts = true;
  set_count (L, COUNTS_KEY, table, count);
  if (count >= COUNT_MIN && is_round (count)) {
    set_count (L, DUE_KEY, table, count);
  }
}

static bool has_more_fields (lua_State *L, int table, lua_Integer count) {
  for (lua_pushnil (L); lua_next (L, table) != 0; lua_pop (L, 1)) {
    if (--count < 0) {
      lua_pop (L, 2);
      return true;
    }
  }
  return false;
}

/* Sets and removes unused keys until Lua resizes the table, which shows as an
** allocation. The first key stays meanwhile, so that others collide with it. */
static void resize (lua_State *L, struct lua_machine *self, int table) {
  uint64_t peak = self->peak, bytes = self->bytes;
  int first = 0;
  self->peak = bytes;
  for (int key = FIRST_PROBE;
       key < INT_MAX && self->peak == bytes && self->bytes == bytes; key++) {
    lua_rawgeti (L, table, key);
    if (lua_isnil (L, -1)) {
      lua_pushboolean (L, true);
      lua_rawseti (L, table, key);
      if (first == 0) {
        first = key;
      } else {
        lua_pushnil (L);
        lua_rawseti (L, table, key);
      }
    }
    lua_pop (L, 1);
  }
  lua_pushnil (L);
  lua_rawseti (L, table, first);
  self->peak = peak > self->peak ? peak : self->peak;
}

void machine_rehash_due_tables (lua_State *L, struct lua_machine *self,
                                bool is_full) {
  int due = lua_gettop (L) + 1, table = due + 1;
  push_weak (L, DUE_KEY);
  for (lua_pushnil (L); lua_next (L, due) != 0; lua_pop (L, 1)) {
    if (!has_more_fields (L, table, lua_tointeger (L, table + 1))) {
      resize (L, self, table);
      set_count (L, COUNTS_KEY, table, 0);
    }
  }
  lua_pushnil (L);
  lua_setfield (L, LUA_REGISTRYINDEX, DUE_KEY);
  if (!is_full) {
    lua_pushnil (L);
    lua_setfield (L, LUA_REGISTRYINDEX, COUNTS_KEY);
    self->rehash.has_counts = false;
  }
}
