/* SPDX-License-Identifier: MIT
**
** slots.c - passes values from a protected call to its caller. */

#include "bindings/machine/common/slots.h"

/* The address of this variable is the registry key of a table in which
** protected calls store values for their caller. */
static const char slots_key = 0;

void machine_push_slots (lua_State *L) {
  lua_pushlightuserdata (L, (void *)&slots_key);
  lua_rawget (L, LUA_REGISTRYINDEX);
}

void machine_set_slot (lua_State *L, int slot) {
  lua_pushlightuserdata (L, (void *)&slots_key);
  lua_rawget (L, LUA_REGISTRYINDEX);
  if (lua_isnil (L, -1)) {
    lua_pop (L, 1);
    lua_createtable (L, MACHINE_SLOT_COUNT, 0);
    lua_pushlightuserdata (L, (void *)&slots_key);
    lua_pushvalue (L, -2);
    lua_rawset (L, LUA_REGISTRYINDEX);
  }
  lua_insert (L, -2);
  lua_rawseti (L, -2, slot);
  lua_pop (L, 1);
}

void machine_fetch_slot (struct lua_machine *self, int slot) {
  lua_State *L = self->L;
  /* Lift the memory limit, because a memory error could not be caught here. */
  self->limit = UINT64_MAX;
  machine_push_slots (L);
  lua_rawgeti (L, -1, slot);
  lua_replace (L, slot);
  lua_pushnil (L);
  lua_rawseti (L, -2, slot);
  lua_settop (L, MACHINE_SLOT_COUNT);
  self->limit = self->usual_limit;
}
