/* SPDX-License-Identifier: MIT
**
** methods.c - calls the methods of a machine's instance.
**
** These functions may raise Lua errors. So that an error leaks nothing, they
** own no C memory. */

#include "bindings/machine/call/methods.h"

#include "bindings/machine/common/slots.h"

/* Returns whether the value on top of the stack is a field of the state that
** has the name of an optional method, such as a counter 'opened'. */
static bool is_data (lua_State *L, enum machine_method method) {
  int top = lua_gettop (L);
  bool is_callable;
  if (method != METHOD_DIGEST && method != METHOD_OPENED
      && method != METHOD_CLOSE) {
    return false;
  }
  is_callable = lua_isfunction (L, top) || luaL_getmetafield (L, top, "__call");
  lua_settop (L, top);
  return !is_callable;
}

void machine_push_saving (lua_State *L, int instance,
                          enum machine_method method) {
  lua_getfield (L, LUA_REGISTRYINDEX, "raft.supplied"); /* links/whole.lua */
  lua_getfield (L, lua_isnil (L, -1) ? instance : -1,
                machine_method_name (method));
  lua_remove (L, -2);
}

bool machine_push_method (lua_State *L, enum machine_method method) {
  if (method == METHOD_SNAPSHOT || method == METHOD_RESTORE) {
    machine_push_saving (L, MACHINE_SLOT_INSTANCE, method);
  } else {
    lua_getfield (L, MACHINE_SLOT_INSTANCE, machine_method_name (method));
  }
  if (lua_isnil (L, -1) || is_data (L, method)) {
    lua_pop (L, 1);
    return false;
  }
  lua_pushvalue (L, MACHINE_SLOT_INSTANCE);
  return true;
}

/* A snapshot counts as complete when the iterator that snapshot() returned
** yields "" this many times in a row. Some iterators never return nil, because
** they use string.sub, which returns "" beyond the end of the data. */
#define EMPTY_PIECES_MAX 100000

const char *machine_push_piece (lua_State *L, struct lua_machine *self, int at,
                                size_t *size) {
  for (uint32_t i = 0; i < EMPTY_PIECES_MAX; i++) {
    lua_pushvalue (L, at);
    lua_call (L, 0, 1);
    if (lua_isnil (L, -1)) {
      return NULL;
    }
    if (lua_type (L, -1) != LUA_TSTRING) {
      (void)luaL_error (L, "expected a string from the function that "
                           "snapshot() returned, got a %s",
                        luaL_typename (L, -1));
    }
    if (lua_rawlen (L, -1) > 0) {
      return lua_tolstring (L, -1, size);
    }
    lua_pop (L, 1);
    self->instructions = 0; /* each call gets the full instruction limit */
  }
  lua_pushnil (L);
  return NULL;
}

static void set_number (lua_State *L, const char *name, uint64_t value) {
  binding_push_integer (L, value);
  lua_setfield (L, -2, name);
}

void machine_seed_random (struct lua_machine *self,
                          const struct machine_entry *entry) {
  self->random = entry->random;
  self->drawn = 0;
}

void machine_renew_entry (lua_State *L, struct lua_machine *self,
                          const struct machine_entry *entry) {
  machine_seed_random (self, entry);
  set_number (L, "index", entry->index);
  set_number (L, "time", entry->time);
}

void machine_push_entry (lua_State *L, struct lua_machine *self,
                         const struct machine_entry *entry) {
  lua_createtable (L, 0, 3);
  machine_renew_entry (L, self, entry);
  lua_pushvalue (L, MACHINE_SLOT_RANDOM);
  lua_setfield (L, -2, "random");
  if (self->growth.is_marked) {
    lua_pushliteral (L, GROWTH_REFUSAL);
    lua_setfield (L, -2, "full");
  }
  /* entry.version is set only for a machine that keeps its state in its own
  ** files. It is omitted for version 1 of the machine's code, so that apply()
  ** sees the same fields as in releases of luaraft without machine versions. */
  if (self->has_files && self->number > 1) {
    set_number (L, "version", self->number);
  }
}

void machine_body_close (lua_State *L, struct machine_job *job) {
  (void)job;
  if (machine_push_method (L, METHOD_CLOSE)) {
    lua_call (L, 1, 0);
  }
}

/* Replaces the machine's instance with a new one. The old instance is closed
** first, because it may hold a file open that the new instance needs. */
void machine_body_new (lua_State *L, struct machine_job *job) {
  machine_body_close (L, job);
  lua_pushvalue (L, MACHINE_SLOT_NEW);
  lua_call (L, 0, 1);
  machine_set_slot (L, MACHINE_SLOT_INSTANCE);
}
