/* SPDX-License-Identifier: MIT
**
** compile.c - reads the Lua tables that describe a type, and builds its shapes
** (shape.h). */

#include "bindings/machine/records/compiled/compile.h"

#include <math.h>
#include <string.h>

#include "bindings/machine/internal.h"
#include "bindings/machine/records/compiled/shape.h"
#include "bindings/machine/records/index.h"

#define SHAPE_NODES 512 /* a type with more is not compiled */


struct compiler {
  lua_State *L;
  int constants; /* a stack index */
  int count;
  struct records_shape nodes[SHAPE_NODES];
};

static int push_field (lua_State *L, int table, const char *name) {
  lua_pushstring (L, name);
  lua_rawget (L, table);
  return lua_type (L, -1);
}

/* Returns NaN, which no value is within, unless the bound is exact. */
static lua_Number read_bound (lua_State *L, int type, const char *name) {
  lua_Number bound
    = push_field (L, type, name) == LUA_TNUMBER ? lua_tonumber (L, -1) : NAN;
  return fabs (bound) < (lua_Number)WIRE_INTEGER_LIMIT ? bound : NAN;
}

static bool read_flag (lua_State *L, int type, const char *name) {
  (void)push_field (L, type, name);
  return lua_toboolean (L, -1);
}

/* Returns the number of elements before the first nil, or too many. */
static int count_elements (lua_State *L, int list) {
  int count = 0;
  for (bool has_more = lua_istable (L, list); has_more && count <= SHAPE_NODES;
       count += has_more) {
    lua_rawgeti (L, list, count + 1);
    has_more = !lua_isnil (L, -1);
    lua_pop (L, 1);
  }
  return count;
}

/* Of two equal choices the first wins, as 2 does over 2.0. */
static void compile_choices (struct compiler *all, struct records_shape *node,
                             int type) {
  lua_State *L = all->L;
  int list = lua_gettop (L) + 1;
  (void)push_field (L, type, "choices");
  lua_newtable (L);
  for (int at = count_elements (L, list); at > 0; at--) {
    lua_rawgeti (L, list, at);
    if (lua_rawequal (L, -1, -1)) { /* NaN cannot be a key */
      lua_pushvalue (L, -1);
      lua_rawset (L, list + 1);
    }
    lua_settop (L, list + 1);
  }
  lua_rawseti (L, all->constants, node->constants + SHAPE_SET);
}

/* Gives a node its children. Returns NULL if there are too many. */
static struct records_shape *reserve (struct compiler *all,
                                      struct records_shape *node, int count) {
  struct records_shape *children = all->nodes + all->count;
  if (count > SHAPE_NODES - all->count) {
    return NULL;
  }
  for (int at = 0; at < count; at++, all->count++) {
    children[at].constants = all->count * SHAPE_CONSTANTS;
  }
  node->children = children;
  node->count = count;
  return children;
}

static bool compile (struct compiler *all, struct records_shape *node,
                     int depth);

static bool compile_fields (struct compiler *all, struct records_shape *node,
                            int type, int depth) {
  lua_State *L = all->L;
  int fields = lua_gettop (L) + 1, names = fields + 1;
  struct records_shape *field;
  if (push_field (L, type, "fields") != LUA_TTABLE
      || push_field (L, type, "names") != LUA_TTABLE
      || (field = reserve (all, node, count_elements (L, names))) == NULL) {
    return false;
  }
  for (int at = 1; at <= node->count; at++, field++) {
    lua_rawgeti (L, names, at);
    if (lua_type (L, -1) != LUA_TSTRING) {
      return false;
    }
    field->name.data
      = (const uint8_t *)lua_tolstring (L, -1, &field->name.size);
    lua_pushvalue (L, -1);
    lua_rawseti (L, all->constants, field->constants + SHAPE_NAME);
    lua_rawget (L, fields);
    if (records_shape_field (node, field->name) != field
        || !compile (all, field, depth + 1)) {
      return false;
    }
    node->needed += records_shape_is_needed (field);
  }
  return true;
}

static bool compile_items (struct compiler *all, struct records_shape *node,
                           int type, int depth) {
  struct records_shape *item
    = reserve (all, node, 1 + (node->kind == SHAPE_MAP));
  for (int at = 0; item != NULL && at < node->count; at++) {
    (void)push_field (all->L, type, at == 0 ? "item" : "key");
    if (!compile (all, &item[at], depth + 1)) {
      return false;
    }
  }
  return item != NULL;
}

/* Pops a type. Returns false if it is too large, or no type. */
static bool compile (struct compiler *all, struct records_shape *node,
                     int depth) {
  static const char *const kinds[] = { /* as in enum shape_kind */
    "text", "whole", "number", "duration", "boolean", "choice", "any", "list",
    "map", "object"
  };
  lua_State *L = all->L;
  int type = lua_gettop (L);
  bool ok = true;
  luaL_checkstack (L, LUA_MINSTACK, "type");
  if (!lua_istable (L, type) || depth == SHAPE_DEPTH
      || push_field (L, type, "kind") != LUA_TSTRING) {
    return false;
  }
  while (node->kind < SHAPE_OTHER
         && strcmp (lua_tostring (L, -1), kinds[node->kind]) != 0) {
    node->kind++;
  }
  node->is_optional = read_flag (L, type, "is_optional");
  node->is_nullable = read_flag (L, type, "is_nullable");
  node->min = read_bound (L, type, "min");
  node->max = read_bound (L, type, "max");
  node->has_default = push_field (L, type, "default") != LUA_TNIL;
  lua_rawseti (L, all->constants, node->constants + SHAPE_DEFAULT);
  if (read_flag (L, type, "pattern")) {
    node->kind = SHAPE_OTHER;
  } else if (node->kind == SHAPE_CHOICE) {
    compile_choices (all, node, type);
  } else if (node->kind == SHAPE_OBJECT) {
    ok = compile_fields (all, node, type, depth);
  } else if (node->kind == SHAPE_LIST || node->kind == SHAPE_MAP) {
    ok = compile_items (all, node, type, depth);
  }
  lua_settop (L, type - 1);
  return ok;
}

int records_compile (lua_State *L) {
  struct lua_machine *self
    = lua_touserdata (L, lua_upvalueindex (RECORDS_MACHINE));
  struct compiler all = { .L = L, .constants = 2, .count = 1 };
  struct records_shape *kept;
  bool ok;
  lua_settop (L, 1);
  lua_newtable (L);
  lua_pushvalue (L, 1);
  ok = compile (&all, all.nodes, 0);
  machine_steps_take (L, &self->steps, (uint64_t)all.count * STEPS_PER_WRITE);
  if (!ok) {
    return 0;
  }
  lua_pushvalue (L, lua_upvalueindex (RECORDS_MACHINE));
  kept = lua_newuserdata (L, (size_t)all.count * sizeof *kept);
  for (int at = 0; at < all.count; at++) {
    kept[at] = all.nodes[at];
    if (kept[at].children != NULL) {
      kept[at].children = kept + (all.nodes[at].children - all.nodes);
    }
  }
  lua_pushvalue (L, all.constants);
  records_shape_close (L);
  return 1;
}
