/* SPDX-License-Identifier: MIT
**
** metatables.c - finds metatable fields that the sandbox forbids.
**
** A machine can add such a field (__gc, __mode or __close) after it has called
** setmetatable. So the machine's metatables are searched after commands and
** queries, in C, because in Lua that would take longer than most commands. The
** more metatables there are, the more searches are skipped. From semantics 9
** on, an atomic machine needs a search only after a write that its undo log has
** missed.
**
** If a search finds a field, host.late in lua/raft/machine/guard.lua removes
** the field and builds the error message. */

#include "bindings/machine/metatables.h"

#include "bindings/machine/call/call.h"
#include "bindings/machine/common/since.h"
#include "bindings/machine/common/slots.h"

/* With many metatables, the search of all is skipped after some commands, so
** that on average at most this many are searched per command. */
#define METATABLES_PER_COMMAND 1024
/* From semantics 8 on, far more searches are skipped. Instead, the first
** TOUCHED_MAX metatables that the command has set or got are searched. */
#define MANY_METATABLES 64
#define UNTOUCHED_PER_COMMAND 8
#define TOUCHED_MAX 1024
#define TOUCHED "raft.touched" /* their list, in the registry */

void machine_push_refused (lua_State *L) {
  lua_pushliteral (L, "__close");
  lua_pushliteral (L, "__gc");
  lua_pushliteral (L, "__mode");
}

void machine_touch_metatable (lua_State *L, struct lua_machine *self, int at) {
  if (self->checks_to_skip > 0 && self->touched_count < TOUCHED_MAX
      && self->semantics >= SINCE_TOUCHED_METATABLES) {
    (void)luaL_newmetatable (L, TOUCHED);
    lua_pushvalue (L, at);
    lua_rawseti (L, -2, self->touched_count + 1);
    self->touched_count++;
    lua_pop (L, 1);
  }
}

/* Also pops all values above 'metatable'. */
static bool has_refused (lua_State *L, int metatable, int names) {
  bool is_found = false;
  for (int i = 0; i < MACHINE_REFUSED_COUNT; i++) {
    lua_pushvalue (L, names + i);
    is_found |= binding_raw_get (L, metatable);
  }
  lua_settop (L, metatable);
  return is_found;
}

static bool search_touched (lua_State *L, struct lua_machine *self, int names) {
  bool is_found = false;
  for (; self->touched_count > 0; self->touched_count--) {
    luaL_getmetatable (L, TOUCHED);
    lua_rawgeti (L, -1, self->touched_count);
    is_found |= has_refused (L, lua_gettop (L), names);
    lua_pushnil (L);
    lua_rawseti (L, -3, self->touched_count);
    lua_pop (L, 2);
  }
  return is_found;
}

static bool search_all (lua_State *L, struct lua_machine *self, int names) {
  int metatable = lua_gettop (L) + 1;
  bool is_found = false;
  size_t count = 0;
  self->undo_log.has_missed_write = false;
  lua_pushnil (L);
  while (lua_next (L, MACHINE_SLOT_METATABLES) != 0) {
    is_found |= has_refused (L, metatable, names);
    count++;
  }
  self->checks_to_skip = count / METATABLES_PER_COMMAND;
  if (self->semantics >= SINCE_TOUCHED_METATABLES && count >= MANY_METATABLES) {
    self->checks_to_skip = count / UNTOUCHED_PER_COMMAND;
  }
  return is_found;
}

/* The undo log sees a refused field that a transaction writes, and fails that
** transaction. */
static bool is_known_clean (const struct lua_machine *self) {
  return self->is_built_in
         || (self->transactions.limit > 0
             && self->semantics >= SINCE_LEAN_DISPATCH
             && !self->undo_log.has_missed_write);
}

void machine_check_metatables (lua_State *L, struct lua_machine *self,
                               int names) {
  /* A full list may lack some, so the command counts as before semantics 8. */
  size_t skips = self->touched_count == TOUCHED_MAX
                   ? METATABLES_PER_COMMAND / UNTOUCHED_PER_COMMAND : 1;
  bool is_found = search_touched (L, self, names);
  if (self->checks_to_skip >= skips) {
    self->checks_to_skip -= skips;
  } else if (!is_known_clean (self)) {
    is_found = search_all (L, self, names);
  }
  if (is_found) {
    machine_begin_call (self);
    lua_pushvalue (L, MACHINE_SLOT_CHECK);
    lua_call (L, 0, 1);
    if (!lua_isnil (L, -1)) {
      (void)lua_error (L);
    }
    /* host.late found nothing to report, because the metatable with the
    ** forbidden field has been garbage-collected in the meantime. */
    lua_pop (L, 1);
  }
}

void machine_body_check_metatables (lua_State *L, struct machine_job *job) {
  int names = lua_gettop (L) + 1;
  luaL_checkstack (L, 2 * MACHINE_REFUSED_COUNT + 2, "metatables");
  machine_push_refused (L);
  machine_check_metatables (L, job->self, names);
}
