/* SPDX-License-Identifier: MIT
**
** shape.c - checks a Lua value against a compiled type (shape.h). */

#include "bindings/machine/records/compiled/shape.h"

#include <math.h>
#include <string.h>

#include "bindings/machine/call/call.h"
#include "bindings/machine/common/since.h"
#include "bindings/machine/internal.h"
#include "bindings/value/value.h"

#define INDEX_CHAIN_MAX 16
#define ARGUMENTS_MAX 7
#define SECONDS_MAX 9999 /* values.duration warns up to this */
#define DIGITS_MAX 6     /* so many hours are exact on every Lua */
#define DURATION_LIMIT 0x1p52
/* A value costs one step, and a table these too. Lua takes more for each. */
#define STEPS_PER_TABLE 3
#define CALL_STEPS_MAX 65536 /* no hook can interrupt C */

/* The upvalues of a compiled type. */
enum { TYPE_MACHINE = 1, TYPE_NODES, TYPE_TABLE };

static void push_constant (const struct records_checker *checker,
                           const struct records_shape *shape,
                           enum shape_constant which) {
  lua_rawgeti (checker->L, checker->constants, shape->constants + (int)which);
}

void records_shape_push_name (const struct records_checker *checker,
                              const struct records_shape *field) {
  push_constant (checker, field, SHAPE_NAME);
}

const struct records_shape *records_shape_field (
  const struct records_shape *object, struct wire_view name) {
  for (int at = 0; at < object->count; at++) {
    const struct records_shape *field = &object->children[at];
    if (field->name.size == name.size
        && memcmp (field->name.data, name.data, name.size) == 0) {
      return field;
    }
  }
  return NULL;
}

/* ---- checking tables --------------------------------------------------- */

/* Pops a key. */
static bool inherits_key (lua_State *L, int table) {
  int key = lua_gettop (L);
  bool inherits = false;
  lua_pushvalue (L, key);
  if (!binding_raw_get (L, table)) {
    for (int links = 0; !inherits && luaL_getmetafield (L, table, "__index");
         links++) {
      lua_replace (L, table = key + 1);
      lua_pushvalue (L, key);
      inherits = links == INDEX_CHAIN_MAX || !lua_istable (L, table)
                 || binding_raw_get (L, table);
      lua_settop (L, table);
    }
  }
  lua_settop (L, key - 1);
  return inherits;
}

bool records_shape_inherits (const struct records_checker *checker,
                             const struct records_shape *shape, int table) {
  lua_State *L = checker->L;
  if (!lua_getmetatable (L, table)) {
    return false;
  }
  lua_pop (L, 1);
  for (int at = 0; shape->kind == SHAPE_OBJECT && at < shape->count; at++) {
    push_constant (checker, &shape->children[at], SHAPE_NAME);
    if (inherits_key (L, table)) {
      return true;
    }
  }
  lua_pushinteger (L, 1);
  return inherits_key (L, table);
}

static bool is_within (const struct records_shape *shape, lua_Number number) {
  return number >= shape->min && number <= shape->max;
}

/* Returns the number of keys, or -1 if there are more than 'max'. */
static int count_keys (lua_State *L, int table, int max) {
  int count = 0;
  for (lua_pushnil (L); lua_next (L, table) != 0; lua_pop (L, 1)) {
    if (count++ >= max) {
      return -1;
    }
  }
  return count;
}

/* Each of these three fills the copy, which follows the table on the stack. It
** returns the size of the copy, or -1 to decline. */
static int copy_list (struct records_checker *checker,
                      const struct records_shape *shape, int table, int count) {
  lua_State *L = checker->L;
  for (int at = 1; at <= count; at++) {
    lua_rawgeti (L, table, at);
    if (lua_isnil (L, -1) || !records_shape_check (checker, shape->children)) {
      return -1;
    }
    lua_rawseti (L, table + 1, at);
  }
  return is_within (shape, count) ? count : -1;
}

static int copy_map (struct records_checker *checker,
                     const struct records_shape *shape, int table, int count) {
  lua_State *L = checker->L;
  for (lua_pushnil (L); lua_next (L, table) != 0;) {
    lua_pushvalue (L, -2);
    if (lua_type (L, -1) != LUA_TSTRING
        || !records_shape_check (checker, &shape->children[1])) {
      return -1;
    }
    lua_insert (L, -2);
    if ((!shape->children->is_nullable && binding_value_is_null (L, -1))
        || !records_shape_check (checker, shape->children)) {
      return -1;
    }
    lua_rawset (L, table + 1);
  }
  return is_within (shape, count) ? count : -1;
}

static int copy_object (struct records_checker *checker,
                        const struct records_shape *shape, int table,
                        int count) {
  lua_State *L = checker->L;
  int size = 0;
  for (int at = 0; at < shape->count; at++) {
    push_constant (checker, &shape->children[at], SHAPE_NAME);
    lua_pushvalue (L, -1);
    count -= binding_raw_get (L, table);
    if (!records_shape_check (checker, &shape->children[at])) {
      return -1;
    } else if (lua_isnil (L, -1)) {
      lua_pop (L, 2);
    } else {
      lua_rawset (L, table + 1);
      size++;
    }
  }
  return count == 0 ? size : -1; /* or it has an unknown field */
}

/* A metatable matters only if check.lua would notice it, because a restore may
** not keep it. */
static bool check_table (struct records_checker *checker,
                         const struct records_shape *shape) {
  lua_State *L = checker->L;
  int table = lua_gettop (L), count, size;
  bool is_list = shape->kind == SHAPE_LIST;
  checker->steps += STEPS_PER_TABLE;
  if (luaL_getmetafield (L, table, "__pairs")
      || (!is_list && records_shape_inherits (checker, shape, table))) {
    return false;
  }
  count = count_keys (L, table, checker->steps_max - checker->steps);
  if (count < 0) {
    return false;
  } else if (is_list) {
    lua_createtable (L, count, 0);
    size = copy_list (checker, shape, table, count);
  } else {
    lua_createtable (L, 0, count);
    size = shape->kind == SHAPE_MAP
             ? copy_map (checker, shape, table, count)
             : copy_object (checker, shape, table, count);
  }
  if (size < 0) {
    return false;
  } else if (size == 0 && !is_list) {
    binding_value_push_marker (L);
    lua_setmetatable (L, -2);
  }
  lua_replace (L, table);
  return true;
}

/* ---- checking any value ------------------------------------------------ */

static bool check_number (lua_State *L, const struct records_shape *shape) {
  lua_Number number = lua_tonumber (L, -1);
  if (!is_within (shape, number)) {
    return false;
  } else if (shape->kind == SHAPE_NUMBER) {
    return true;
  } else if (number != floor (number)
             || (shape->kind == SHAPE_DURATION && number != 0
                 && (number <= SECONDS_MAX || number >= DURATION_LIMIT))) {
    return false;
  }
#if LUA_VERSION_NUM >= 503
  lua_pop (L, 1);
  lua_pushinteger (L, (lua_Integer)number);
#endif
  return true;
}

/* Reads the usual form of a duration, a few digits and a unit, as
** lua/raft/service/units.lua does. */
static bool check_duration (lua_State *L, const struct records_shape *shape) {
  static const struct { const char *name; uint64_t us; } units[] = {
    { "ms", 1000 }, { "s", 1000000 }, { "min", 60000000 }, { "h", 3600000000 }
  };
  size_t size, digits = 0;
  const char *text = lua_tolstring (L, -1, &size);
  uint64_t count = 0;
  for (; digits < DIGITS_MAX && text[digits] >= '0' && text[digits] <= '9';
       digits++) {
    count = 10 * count + (uint64_t)(text[digits] - '0');
  }
  for (size_t at = 0; count > 0 && at < sizeof units / sizeof *units; at++) {
    if (size == digits + strlen (units[at].name)
        && strcmp (text + digits, units[at].name) == 0) {
      lua_pop (L, 1);
      binding_push_integer (L, count * units[at].us);
      return check_number (L, shape);
    }
  }
  return false;
}

static bool check_choice (const struct records_checker *checker,
                          const struct records_shape *shape) {
  bool is_choice;
  push_constant (checker, shape, SHAPE_SET);
  lua_pushvalue (checker->L, -2);
  is_choice = binding_raw_get (checker->L, -2);
  lua_replace (checker->L, -3);
  lua_pop (checker->L, 1);
  return is_choice;
}

static bool is_null (lua_State *L, int type) {
  return (type == LUA_TUSERDATA || type == LUA_TLIGHTUSERDATA)
         && binding_value_is_null (L, -1);
}

bool records_shape_check (struct records_checker *checker,
                          const struct records_shape *shape) {
  lua_State *L = checker->L;
  int type = lua_type (L, -1);
  if (++checker->steps > checker->steps_max) {
    return false;
  } else if (type == LUA_TNIL || (!shape->is_nullable && is_null (L, type))) {
    lua_pop (L, 1);
    push_constant (checker, shape, SHAPE_DEFAULT);
    if (!shape->has_default) {
      return shape->is_optional;
    }
    type = lua_type (L, -1);
  }
  if (is_null (L, type)) {
    return shape->is_nullable;
  }
  switch (shape->kind) {
    case SHAPE_TEXT:
      return type == LUA_TSTRING
             && is_within (shape, (lua_Number)lua_rawlen (L, -1));
    case SHAPE_WHOLE:
    case SHAPE_NUMBER: return type == LUA_TNUMBER && check_number (L, shape);
    case SHAPE_DURATION:
      if (type == LUA_TSTRING
          && machine_of (L)->semantics >= SINCE_LEAN_DISPATCH) {
        return check_duration (L, shape);
      }
      return type == LUA_TNUMBER && check_number (L, shape);
    case SHAPE_BOOLEAN: return type == LUA_TBOOLEAN;
    case SHAPE_CHOICE: return check_choice (checker, shape);
    case SHAPE_ANY:
      return type == LUA_TSTRING || type == LUA_TNUMBER || type == LUA_TBOOLEAN;
    case SHAPE_LIST:
    case SHAPE_MAP:
    case SHAPE_OBJECT:
      return type == LUA_TTABLE && check_table (checker, shape);
    default: return false;
  }
}

/* Returns whether a check will leave the value on top unchanged. */
static bool stays_as_it_is (lua_State *L, const struct records_shape *shape) {
  int type = lua_type (L, -1);
  if (type != LUA_TNUMBER) {
    return type == LUA_TBOOLEAN
           || (type == LUA_TSTRING && shape->kind != SHAPE_DURATION);
  }
#if LUA_VERSION_NUM >= 503
  return shape->kind != SHAPE_CHOICE && lua_isinteger (L, -1);
#else
  return shape->kind != SHAPE_CHOICE;
#endif
}

/* A compiled type is this function. It takes a call and 'keeps_nulls'. If all
** arguments are given, and only need to be looked at, it makes no copy. */
static int check_call (lua_State *L) {
  struct lua_machine *self
    = lua_touserdata (L, lua_upvalueindex (TYPE_MACHINE));
  const struct records_shape *list
    = lua_touserdata (L, lua_upvalueindex (TYPE_NODES));
  struct records_checker checker
    = { L, lua_upvalueindex (TYPE_TABLE), 0, CALL_STEPS_MAX };
  bool keeps_nulls = lua_toboolean (L, 2), needs_copy = false;
  lua_settop (L, 1);
  if (!lua_istable (L, 1) || list->kind != SHAPE_OBJECT
      || list->count > ARGUMENTS_MAX) {
    return 0;
  }
  luaL_checkstack (L, SHAPE_SLOTS + ARGUMENTS_MAX, "arguments");
  for (int at = list->count; at < ARGUMENTS_MAX; at++) {
    lua_rawgeti (L, 1, at + 2);
    if (!lua_isnil (L, -1)) {
      return 0;
    }
  }
  lua_settop (L, 1);
  lua_rawgeti (L, 1, 1);
  for (int at = 0; at < list->count; at++) {
    lua_rawgeti (L, 1, at + 2);
    needs_copy = needs_copy || !stays_as_it_is (L, &list->children[at]);
    if (!records_shape_check (&checker, &list->children[at])) {
      return 0;
    } else if (lua_isnil (L, -1) && !keeps_nulls) {
      lua_pop (L, 1);
      binding_value_push_null (L);
    }
  }
  if (needs_copy) {
    lua_createtable (L, list->count + 1, 0);
    lua_replace (L, 1);
    for (int at = list->count + 1; at > 0; at--) {
      lua_rawseti (L, 1, at);
    }
  }
  lua_settop (L, 1);
  machine_steps_take (L, &self->steps, (uint64_t)checker.steps);
  return 1;
}

const struct records_shape *records_shape_open (
  lua_State *L, int steps_max, struct records_checker *checker) {
  const struct records_shape *shape;
  if (lua_tocfunction (L, -1) != check_call) {
    return NULL;
  }
  (void)lua_getupvalue (L, -1, TYPE_NODES);
  shape = lua_touserdata (L, -1);
  lua_pop (L, 1);
  (void)lua_getupvalue (L, -1, TYPE_TABLE);
  *checker = (struct records_checker){ L, lua_gettop (L), 0, steps_max };
  return shape;
}

void records_shape_close (lua_State *L) {
  lua_pushcclosure (L, check_call, TYPE_TABLE);
}
