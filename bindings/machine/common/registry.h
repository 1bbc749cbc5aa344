/* SPDX-License-Identifier: MIT
**
** registry.h - finds the Lua objects that describe a machine's state.
**
** These objects belong to links/, but the parts below it need them too. So they
** are kept in Lua's registry, under the key that this header names. */

#ifndef RAFT_BINDINGS_MACHINE_COMMON_REGISTRY_H
#define RAFT_BINDINGS_MACHINE_COMMON_REGISTRY_H

#include <lua.h>

#define LINKS_KEY "raft.links" /* the raft.machine.Links, in the registry */

/* Pushes a field of the raft.machine.Whole. It needs a machine whose
** links.is_whole is set. */
static inline void machine_whole_push_field (lua_State *L, const char *name) {
  lua_getfield (L, LUA_REGISTRYINDEX, LINKS_KEY);
  lua_getfield (L, -1, "whole");
  lua_getfield (L, -1, name);
  lua_replace (L, -3);
  lua_pop (L, 1);
}

#endif
