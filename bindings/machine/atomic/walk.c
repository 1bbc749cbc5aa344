/* SPDX-License-Identifier: MIT
**
** walk.c - traverses the tables below a value, and the values that a
** transaction has written, for savable.c. */

#include "bindings/machine/atomic/walk.h"

#include "bindings/machine/common/halt.h"
#include "bindings/machine/internal.h"

/* A table with fewer pairs below it is walked again instead of remembered. */
#define LARGE_PAIRS 256
/* After more shifts of a list, all its elements count as written. */
#define FOLLOWED_SHIFTS 8

static bool may_nest (lua_State *L, int index) {
  int type = lua_type (L, index);
  return type == LUA_TTABLE || type == LUA_TUSERDATA;
}

/* ---- the tables below a value ------------------------------------------ */

static void remember (lua_State *L, struct walk *self, int table,
                      uint64_t level_bit) {
  struct seen_table made = { lua_topointer (L, table), level_bit, 0, 0 };
  const struct seen_table *seen = machine_seen_find (&self->seen, made.address);
  if (seen != NULL) {
    ((struct seen_table *)seen)->result |= level_bit;
  } else if (machine_seen_add (&self->seen, made) != RAFT_OK) {
    machine_halt (self->machine, RAFT_ENOMEM, raft_error_text (RAFT_ENOMEM));
    (void)luaL_error (L, "%s", self->machine->why);
  }
  if (self->finished != 0) {
    lua_pushvalue (L, table);
    lua_pushboolean (L, true);
    lua_rawset (L, self->finished);
  }
}

static bool walk_pairs (lua_State *L, struct walk *self, unsigned level) {
  int table = lua_gettop (L);
  uint64_t level_bit = (uint64_t)1 << (level - 1), before = self->pairs;
  const struct seen_table *seen
    = machine_seen_find (&self->seen, lua_topointer (L, table));
  if (seen != NULL && (seen->result & level_bit) != 0) {
    return false;
  }
  for (lua_pushnil (L); lua_next (L, table) != 0; lua_pop (L, 1)) {
    self->pairs++;
    if (may_nest (L, -1) && machine_walk_value (L, self, level + 1)) {
      lua_pop (L, 2);
      return true;
    }
  }
  if (self->pairs - before > LARGE_PAIRS) {
    remember (L, self, table, level_bit);
  }
  return false;
}

bool machine_walk_value (lua_State *L, struct walk *self, unsigned level) {
  int top = lua_gettop (L);
  enum walk_verdict verdict = self->judge (L, self->context, level);
  lua_settop (L, top);
  if (verdict == WALK_DESCEND && lua_istable (L, top)) {
    return walk_pairs (L, self, level);
  }
  return verdict == WALK_FOUND;
}

/* ---- written values ---------------------------------------------------- */

/* The undo log is read backwards. The numbers are stack indexes. */
struct writes {
  int shifts; /* a table: by list, how often it has shifted since the record */
  int first, second, third; /* the record (undo_log.h) */
  bool only_changes;
  walk_write_fn *visit;
  void *context;
};

/* Pops the value. */
static bool visit_value (lua_State *L, const struct writes *self, int target) {
  int top = lua_gettop (L);
  bool is_found = may_nest (L, top) && self->visit (L, self->context, target);
  lua_settop (L, top - 1);
  return is_found;
}

static int shifts_of (lua_State *L, const struct writes *self, int list) {
  lua_pushvalue (L, list);
  lua_rawget (L, self->shifts);
  return (int)lua_tointeger (L, -1);
}

static bool visit_shift (lua_State *L, const struct writes *self) {
  int list = self->third, shifts = shifts_of (L, self, list);
  lua_pushvalue (L, list);
  lua_pushinteger (L, shifts + 1);
  lua_rawset (L, self->shifts);
  if (shifts != FOLLOWED_SHIFTS) {
    return false;
  }
  for (lua_pushnil (L); lua_next (L, list) != 0;) {
    if (visit_value (L, self, list)) {
      return true;
    }
  }
  return false;
}

static bool visit_field (lua_State *L, const struct writes *self) {
  int table = self->first, shifts = 0;
  if (lua_type (L, self->second) == LUA_TNUMBER) {
    shifts = shifts_of (L, self, table);
  }
  if (shifts > FOLLOWED_SHIFTS) {
    return false;
  }
  for (int offset = -shifts; shifts > 0 && offset <= shifts; offset++) {
    lua_pushnumber (L, lua_tonumber (L, self->second) + offset);
    lua_rawget (L, table);
    if (visit_value (L, self, table)) {
      return true;
    }
  }
  lua_pushvalue (L, self->second);
  lua_rawget (L, table);
  return !(self->only_changes && lua_rawequal (L, -1, self->third))
         && visit_value (L, self, table);
}

static bool visit_record (lua_State *L, const struct writes *self) {
  switch (lua_type (L, self->first)) {
    case LUA_TNUMBER: return visit_shift (L, self);
    case LUA_TTABLE: return visit_field (L, self);
    case LUA_TUSERDATA:
      lua_pushvalue (L, self->first);
      return visit_value (L, self, self->first);
    default: return false;
  }
}

bool machine_walk_writes (lua_State *L, const struct lua_machine *machine,
                          bool only_changes, walk_write_fn *visit,
                          void *context) {
  int top = lua_gettop (L);
  struct writes self = { top + 1, top + 2, top + 3, top + 4,
                         only_changes, visit, context };
  struct machine_undo_log rest = machine->undo_log;
  bool is_found = false;
  lua_newtable (L);
  while (!is_found && rest.size > 0) {
    machine_undo_log_pop (L, &rest);
    is_found = visit_record (L, &self);
    lua_settop (L, self.shifts);
  }
  lua_settop (L, top);
  return is_found;
}
