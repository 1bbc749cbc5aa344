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

void machine_push_refused (lua_State *L) {
  lua_pushliteral (L, "__close");
  lua_pushliteral (L, "__gc");
  lua_pushliteral (L, "__mode");
}

void machine_check_metatables (lua_State *L, struct lua_machine *self,
                               int names) {
  int metatable = lua_gettop (L) + 1;
  bool is_found = false;
  size_t count = 0;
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
