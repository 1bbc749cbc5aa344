/* SPDX-License-Identifier: MIT
**
** ranks.c - keeps the ranks of keys that are objects (ranks.h) in weak tables,
** and restores them after a rollback. */

#include "bindings/machine/call/ranks.h"

#include "bindings/machine/internal.h"

/* These two are in the registry. Each maps a table to the ranks of its keys,
** and holds both weakly. NOTES only has the keys that the current period has
** written, with their ranks before that, so that a loop with next can go on
** after a removed key. It has 0 for a key that was absent. */
#define RANKS "raft.ranks"
#define NOTES "raft.rank_notes"
#define COUNTER 0 /* its key in RANKS */

/* NOTES is also a list of the ranks that the current period has replaced. */
enum { OLD_UNDO_LOG_SIZE = 1, OLD_RANKS, OLD_KEY, OLD_RANK };
enum { BOX_MARK = 1, BOX_KEY, BOX_RANK };

void machine_ranks_start (lua_State *L, struct machine_ranks *self) {
  *self = (struct machine_ranks){ .is_on = true };
  lua_newtable (L);
  lua_newtable (L);
  lua_pushliteral (L, "k");
  lua_setfield (L, -2, "__mode");
  lua_setmetatable (L, -2);
  lua_setfield (L, LUA_REGISTRYINDEX, RANKS);
}

/* ---- the two tables ---------------------------------------------------- */

static uint64_t period_of (const struct lua_machine *machine) {
  return 2 * machine->undo_log.number + (machine->undo_log.depth == 0);
}

static int push_registered (lua_State *L, const char *name) {
  luaL_checkstack (L, LUA_MINSTACK, "keys");
  lua_getfield (L, LUA_REGISTRYINDEX, name);
  return lua_gettop (L);
}

static bool push_field (lua_State *L, int table, int key) {
  lua_pushvalue (L, key);
  return binding_raw_get (L, table);
}

static void push_weak_table (lua_State *L, int like) {
  lua_newtable (L);
  (void)lua_getmetatable (L, like);
  lua_setmetatable (L, -2);
}

/* Pops the value. */
static void set_field (lua_State *L, int table, int key) {
  lua_pushvalue (L, key);
  lua_insert (L, -2);
  lua_rawset (L, table);
}

/* Drops the ranks of the keys that an ended period has left absent. Otherwise a
** table would keep one for each living object that it has ever had. */
static void drop_absent (lua_State *L, int all) {
  int notes = push_registered (L, NOTES), table = notes + 1, keys = notes + 2;
  int ranks = notes + 3, key = notes + 4;
  lua_pushnil (L);
  while (lua_istable (L, notes) && lua_next (L, notes) != 0) {
    if (lua_istable (L, table) && push_field (L, all, table)) {
      for (lua_pushnil (L); lua_next (L, keys) != 0; lua_settop (L, key)) {
        if (!push_field (L, table, key)) {
          set_field (L, ranks, key);
        }
      }
    }
    lua_settop (L, table);
  }
  lua_settop (L, notes - 1);
}

static int push_notes (lua_State *L, struct lua_machine *machine, int all) {
  if (machine->ranks.period != period_of (machine)) {
    drop_absent (L, all);
    push_weak_table (L, all);
    lua_setfield (L, LUA_REGISTRYINDEX, NOTES);
    machine->ranks.period = period_of (machine);
    machine->ranks.replaced = 0;
  }
  return push_registered (L, NOTES);
}

/* Pushes what RANKS or NOTES has for a table, and makes that if necessary. */
static int push_ranks (lua_State *L, int all, int table) {
  if (!push_field (L, all, table)) {
    lua_pop (L, 1);
    push_weak_table (L, all);
    lua_pushvalue (L, table);
    lua_pushvalue (L, -2);
    lua_rawset (L, all);
  }
  return lua_gettop (L);
}

static void push_next_rank (lua_State *L, int all) {
  lua_rawgeti (L, all, COUNTER);
  lua_pushnumber (L, lua_tonumber (L, -1) + 1);
  lua_replace (L, -2);
  lua_pushvalue (L, -1);
  lua_rawseti (L, all, COUNTER);
}

uint64_t machine_ranks_get (lua_State *L, const struct lua_machine *machine,
                            int table, int key) {
  int top = lua_gettop (L);
  uint64_t rank = 0;
  bool is_there = push_field (L, table, key);
  if (machine->ranks.is_on
      && (is_there || machine->ranks.period == period_of (machine))
      && push_field (L, push_registered (L, is_there ? RANKS : NOTES), table)
      && push_field (L, lua_gettop (L), key)) {
    rank = (uint64_t)lua_tonumber (L, -1);
  }
  lua_settop (L, top);
  return rank;
}

/* ---- writes ------------------------------------------------------------ */

/* The write may set nil, or fail. The new rank then belongs to an absent key,
** and is dropped unread. Returns whether the table has the key. */
static bool note_raw (lua_State *L, struct lua_machine *machine, int table,
                      int key) {
  int all = push_registered (L, RANKS), notes = push_notes (L, machine, all);
  int ranks = push_ranks (L, all, table), old = ranks + 1;
  bool has_rank = push_field (L, ranks, key);
  bool is_there = push_field (L, table, key);
  int noted = push_ranks (L, notes, table);
  if (is_there) {
    lua_pushvalue (L, old);
    set_field (L, noted, key);
  } else {
    if (!push_field (L, noted, key)) {
      lua_pushinteger (L, 0);
      set_field (L, noted, key);
    }
    if (has_rank && machine->undo_log.depth > 0) {
      lua_pushinteger (L, machine->undo_log.size);
      lua_pushvalue (L, ranks);
      lua_pushvalue (L, key);
      lua_pushvalue (L, old);
      for (int at = OLD_RANK; at > 0; at--) {
        lua_rawseti (L, notes, machine->ranks.replaced + at);
      }
      machine->ranks.replaced += OLD_RANK;
    }
    push_next_rank (L, all);
    set_field (L, ranks, key);
  }
  lua_settop (L, all - 1);
  return is_there;
}

void machine_ranks_note_field (lua_State *L, struct lua_machine *machine,
                               int table, int key) {
  int target = lua_gettop (L) + 1, links = 0;
  lua_pushvalue (L, table);
  while (machine->ranks.is_on && links++ < NEWINDEX_CHAIN_MAX
         && lua_istable (L, target) && !note_raw (L, machine, target, key)
         && luaL_getmetafield (L, target, "__newindex")) {
    lua_replace (L, target);
  }
  lua_pop (L, 1);
}

void machine_ranks_undo (lua_State *L, struct lua_machine *machine) {
  struct machine_ranks *self = &machine->ranks;
  int top = lua_gettop (L);
  while (self->replaced > 0 && self->period == period_of (machine)) {
    int notes = push_registered (L, NOTES);
    for (int at = 1; at <= OLD_RANK; at++) {
      lua_rawgeti (L, notes, self->replaced - OLD_RANK + at);
    }
    if (lua_tointeger (L, notes + OLD_UNDO_LOG_SIZE) < machine->undo_log.size) {
      break;
    }
    lua_rawset (L, notes + OLD_RANKS);
    self->replaced -= OLD_RANK;
    lua_settop (L, top);
  }
  lua_settop (L, top);
}

/* ---- constructors ------------------------------------------------------ */

void machine_ranks_box (lua_State *L, struct machine_ranks *self) {
  int key = lua_gettop (L), box = key + 1;
  if (!self->is_on || !machine_is_object (L, key)) {
    return;
  }
  lua_createtable (L, BOX_RANK, 0);
  lua_pushlightuserdata (L, self);
  lua_rawseti (L, box, BOX_MARK);
  lua_pushvalue (L, key);
  lua_rawseti (L, box, BOX_KEY);
  push_next_rank (L, push_registered (L, RANKS));
  lua_rawseti (L, box, BOX_RANK);
  lua_pop (L, 1);
  lua_replace (L, key);
  self->boxes++;
}

/* Pushes a list of the table's boxes, and returns their number. The library's
** constructors make none. */
static int push_boxes (lua_State *L, const struct machine_ranks *self,
                       int table) {
  int list = lua_gettop (L) + 1, key = list + 1, count = 0;
  lua_newtable (L);
  for (lua_pushnil (L); lua_next (L, table) != 0; lua_settop (L, key)) {
    if (lua_istable (L, key)) {
      lua_rawgeti (L, key, BOX_MARK);
      if (lua_touserdata (L, -1) == self) {
        lua_pushvalue (L, key);
        lua_rawseti (L, list, ++count);
      }
    }
  }
  return count;
}

/* Of two fields with one key, the later counts. */
void machine_ranks_unbox (lua_State *L, struct machine_ranks *self, int table) {
  int all = push_registered (L, RANKS), list = all + 1, box = list + 1;
  for (int at = push_boxes (L, self, table); at > 0; at--) {
    int key = box + 1, rank = box + 2, ranks;
    lua_rawgeti (L, list, at);
    lua_rawgeti (L, box, BOX_KEY);
    lua_rawgeti (L, box, BOX_RANK);
    ranks = push_ranks (L, all, table);
    (void)push_field (L, ranks, key);
    if (lua_tonumber (L, -1) < lua_tonumber (L, rank)) {
      lua_pushvalue (L, rank);
      set_field (L, ranks, key);
      (void)push_field (L, table, box);
      set_field (L, table, key);
    }
    lua_pushnil (L);
    set_field (L, table, box);
    lua_settop (L, list);
    self->boxes--;
  }
  lua_settop (L, all - 1);
}
