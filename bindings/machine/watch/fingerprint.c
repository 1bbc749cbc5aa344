/* SPDX-License-Identifier: MIT
**
** fingerprint.c - hashes any Lua value, within a limit on the work, so that the
** watcher can tell whether it has changed (fingerprint.h). */

#include "bindings/machine/watch/fingerprint.h"

#include "base/checksum.h"
#include "bindings/machine/compact/value.h"
#include "wire/value.h"

#define STEP_BYTES 64

struct hashing {
  lua_State *L;
  int64_t steps; /* that are left; negative: the walk is given up */
  /* The tables that contain the current value. A snapshot has no more. */
  const void *path[WIRE_VALUE_DEPTH];
};

static uint64_t of_top (struct hashing *walk, size_t depth);

/* The sum does not depend on the order of the pairs, which changes when Lua
** resizes the table. */
static uint64_t of_table (struct hashing *walk, size_t depth) {
  lua_State *L = walk->L;
  const void *table = lua_topointer (L, -1);
  uint64_t sum = 0;
  for (size_t outer = 0; outer < depth; outer++) {
    if (walk->path[outer] == table) {
      return outer + 1;
    }
  }
  if (depth == WIRE_VALUE_DEPTH) {
    return 0;
  }
  walk->path[depth] = table;
  luaL_checkstack (L, 4, "fingerprint");
  lua_pushnil (L);
  while (lua_next (L, -2) != 0) {
    uint64_t value = of_top (walk, depth + 1);
    lua_pop (L, 1);
    sum += raft_mix (value + raft_mix (of_top (walk, depth + 1)));
    if (walk->steps < 0) {
      lua_pop (L, 1);
      break;
    }
  }
  return sum;
}

static uint64_t of_string (struct hashing *walk) {
  size_t size;
  const char *text = lua_tolstring (walk->L, -1, &size);
  walk->steps -= (int64_t)(size / STEP_BYTES);
  return walk->steps < 0 ? 0 : raft_checksum (text, size, 0);
}

static uint64_t of_number (lua_State *L) {
  lua_Number real = lua_tonumber (L, -1);
#if LUA_VERSION_NUM >= 503
  if (lua_isinteger (L, -1)) {
    return (uint64_t)lua_tointeger (L, -1);
  }
#endif
  return raft_checksum (&real, sizeof real, 0);
}

static uint64_t of_object (lua_State *L) {
  const struct compact_map *map = machine_compact_test (L, lua_gettop (L));
  if (map != NULL) {
    return compact_map_hash (map);
  }
  return (uintptr_t)lua_topointer (L, -1);
}

static uint64_t of_top (struct hashing *walk, size_t depth) {
  int type = lua_type (walk->L, -1);
  uint64_t value;
  walk->steps--;
  switch (type) {
    case LUA_TBOOLEAN: value = (uint64_t)lua_toboolean (walk->L, -1); break;
    case LUA_TNUMBER: value = of_number (walk->L); break;
    case LUA_TSTRING: value = of_string (walk); break;
    case LUA_TTABLE: value = of_table (walk, depth); break;
    default: value = of_object (walk->L); break;
  }
  return raft_mix (raft_mix (value) + (uint64_t)type);
}

int machine_fingerprint (lua_State *L) {
  struct hashing walk = { .L = L, .steps = (int64_t)luaL_checknumber (L, 2) };
  uint64_t fingerprint;
  lua_settop (L, 1);
  fingerprint = of_top (&walk, 0);
  if (walk.steps < 0) {
    return 0;
  }
  lua_pushnumber (L, (lua_Number)(fingerprint >> 11));
  lua_pushnumber (L, (lua_Number)walk.steps);
  return 2;
}
