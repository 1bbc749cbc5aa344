/* SPDX-License-Identifier: MIT
**
** metatables.c - finds metatable fields that the sandbox forbids.
**
** A machine can add such a field (__gc, __mode or __close) after it has called
** setmetatable. So the machine's metatables are searched after every command.
** The search is written in C, because in Lua it would take longer than most
** commands. If it finds a field, host.late in lua/raft/machine/guard.lua
** removes the field and builds the error message. */

#include "bindings/machine/metatables.h"

#include "bindings/machine/call/call.h"
#include "bindings/machine/common/slots.h"

/* Limits the cost of searching for forbidden fields. If a machine has this many
** metatables or more, the search is skipped after some commands, so that on
** average at most this many metatables are searched per command. */
#define METATABLES_PER_COMMAND 1024

/* In the registry: the __mode of each metatable that a query has used. */
#define MODES_KEY "raft.modes"

void machine_push_refused (lua_State *L) {
  lua_pushliteral (L, "__close");
  lua_pushliteral (L, "__gc");
  lua_pushliteral (L, "__mode");
}

void machine_note_mode (lua_State *L, struct lua_machine *self, int index) {
  int top = lua_gettop (L);
  lua_pushliteral (L, "__mode");
  if (self->journal.units > 0) {
    machine_journal_note_field (L, self, index, top + 1);
  } else {
    lua_getfield (L, LUA_REGISTRYINDEX, MODES_KEY);
    if (lua_isnil (L, -1)) {
      lua_newtable (L);
      lua_pushvalue (L, -1);
      lua_setfield (L, LUA_REGISTRYINDEX, MODES_KEY);
    }
    lua_pushvalue (L, index);
    lua_pushvalue (L, top + 1);
    lua_rawget (L, index);
    lua_rawset (L, -3);
  }
  lua_settop (L, top);
}

static void put_modes_back (lua_State *L) {
  lua_getfield (L, LUA_REGISTRYINDEX, MODES_KEY);
  if (lua_istable (L, -1)) {
    for (lua_pushnil (L); lua_next (L, -2) != 0;) {
      lua_pushliteral (L, "__mode");
      lua_insert (L, -2);
      lua_rawset (L, -3);
    }
    lua_pushnil (L);
    lua_setfield (L, LUA_REGISTRYINDEX, MODES_KEY);
  }
  lua_pop (L, 1);
}

void machine_check_metatables (lua_State *L, struct lua_machine *self,
                               int names) {
  int metatable = lua_gettop (L) + 1;
  bool is_found = false;
  size_t count = 0;
  if (self->job->request->operation == MACHINE_QUERY) {
    put_modes_back (L);
  }
  if (self->checks_to_skip > 0) {
    self->checks_to_skip--;
    return;
  }
  lua_pushnil (L);
  while (lua_next (L, MACHINE_SLOT_METATABLES) != 0) {
    for (int i = 0; i < MACHINE_REFUSED_COUNT; i++) {
      lua_pushvalue (L, names + i);
      is_found |= binding_raw_get (L, metatable);
    }
    lua_settop (L, metatable);
    count++;
  }
  self->checks_to_skip = count / METATABLES_PER_COMMAND;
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
