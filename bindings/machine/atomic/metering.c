/* SPDX-License-Identifier: MIT
**
** metering.c - counts steps (call/steps.h) for library functions.
**
** The barrier sees only Lua code, so a call such as string.upper would cost one
** step however long its string is. This file wraps the functions of the sandbox
** that do not count their own work. The wrapper takes steps by the size of the
** arguments and results, under a rule that lua/raft/machine/atomic.lua chooses
** for each function. */

#include <math.h>

#include "bindings/machine/atomic/atomic.h"
#include "bindings/machine/common/since.h"
#include "bindings/machine/compact/value.h"
#include "bindings/machine/internal.h"
#include "bindings/machine/sandbox/length.h"

#define CHARGED_MACHINE lua_upvalueindex (1)
#define CHARGED_FUNCTION lua_upvalueindex (2)
#define CHARGED_NAME lua_upvalueindex (3)
#define CHARGED_RULE lua_upvalueindex (4)

/* Every rule counts the results. */
enum charge_rule {
  CHARGE_RESULTS,
  CHARGE_SUBJECT, /* reads all of a string */
  CHARGE_SEARCH,  /* reads a string from argument 3 to the end of a match */
  CHARGE_KEYS,    /* visits each key of a table */
  CHARGE_MARKER,  /* may set the metatable of a table */
  CHARGE_OFFSET,  /* skims a string from argument 3 to the result */
  CHARGE_SKIM,    /* skims all of a string */
  CHARGE_LIST     /* reads a list up to argument 3, or else to its end */
};

static uint64_t bytes_at (lua_State *L, int index) {
  return lua_type (L, index) == LUA_TSTRING ? lua_rawlen (L, index) : 0;
}

static uint64_t count_keys (lua_State *L) {
  uint64_t count = 0;
  for (lua_pushnil (L); lua_next (L, 1) != 0; lua_pop (L, 1)) {
    count++;
  }
  return count;
}

/* The part of a string that a search may read. */
struct searched {
  lua_Number first, last;
  bool is_anchored;
};

static struct searched searched_of (lua_State *L) {
  struct searched part = { lua_tonumber (L, 3), (lua_Number)bytes_at (L, 1),
                           bytes_at (L, 2) > 0 && !lua_toboolean (L, 4)
                             && lua_tostring (L, 2)[0] == '^' };
  if (part.first < 0) {
    part.first += part.last;
  }
  part.first = part.first > 0 ? part.first : 0;
  return part;
}

/* A lexer searches one long string many times, and must not pay for all of it
** each time. string.match does not tell where it has ended. */
static uint64_t searched_bytes (lua_State *L, struct searched part,
                                int results) {
  if (results >= 2 && lua_type (L, 1 - results) == LUA_TNUMBER) {
    part.last = lua_tonumber (L, 1 - results);
  } else if (part.is_anchored || !lua_isnil (L, -results)) {
    return 0;
  }
  return part.last > part.first ? (uint64_t)(part.last - part.first) : 0;
}

/* Returns the position at which utf8.offset begins, and the one at which it
** gives up. */
static struct searched offset_of (lua_State *L) {
  lua_Number size = (lua_Number)bytes_at (L, 1);
  lua_Number end = lua_tonumber (L, 2) < 0 ? 0 : size;
  struct searched part = { size - end, end, false };
  if (!lua_isnoneornil (L, 3)) {
    part.first = lua_tonumber (L, 3);
  }
  if (part.first < 0) {
    part.first += size;
  }
  return part;
}

static uint64_t offset_bytes (lua_State *L, struct searched part, int results) {
  if (!lua_isnil (L, -results)) {
    part.last = lua_tonumber (L, -results);
  }
  return (uint64_t)fabs (part.last - part.first);
}

static uint64_t skim_steps (const struct lua_machine *self, uint64_t bytes) {
  if (self->semantics >= SINCE_CHEAP_SCANS) {
    return bytes / STEP_SKIMMED_BYTES;
  }
  return bytes / STEP_SCANNED_BYTES;
}

/* Calls the function so that its errors name the machine's line. */
static int call_charged (lua_State *L) {
#ifdef LUA_JITLIBNAME
  bool may_call_back = !lua_iscfunction (L, CHARGED_FUNCTION)
                       && (lua_isfunction (L, 3) || lua_istable (L, 3));
  if (!may_call_back) {
    return machine_sandbox_call (L, lua_touserdata (L, CHARGED_MACHINE),
                                 CHARGED_FUNCTION, 1,
                                 lua_tostring (L, CHARGED_NAME));
  }
#else
  lua_CFunction function = lua_tocfunction (L, CHARGED_FUNCTION);
  if (function != NULL) {
    return function (L);
  }
#endif
  lua_pushvalue (L, CHARGED_FUNCTION);
  lua_insert (L, 1);
  lua_call (L, lua_gettop (L) - 1, LUA_MULTRET);
  return lua_gettop (L);
}

/* An argument may be a long string where the function expects a number. */
static void read_arguments (lua_State *L, struct lua_machine *self, int first) {
  for (int at = lua_gettop (L); at >= first; at--) {
    machine_steps_read (L, &self->steps, at);
  }
}

static int reading (lua_State *L) {
  read_arguments (L, lua_touserdata (L, CHARGED_MACHINE), 1);
  return lua_tocfunction (L, CHARGED_FUNCTION) (L);
}

int machine_atomic_reading (lua_State *L) {
  lua_settop (L, 1);
  if (lua_iscfunction (L, 1) && lua_getupvalue (L, 1, 1) == NULL) {
    lua_pushvalue (L, CHARGED_MACHINE);
    lua_pushvalue (L, 1);
    lua_pushcclosure (L, reading, 2);
    return 1;
  }
  lua_settop (L, 1);
  return 1;
}

static int charged (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, CHARGED_MACHINE);
  lua_Integer rule = lua_tointeger (L, CHARGED_RULE);
  struct searched part = { 0, 0, false };
  uint64_t steps = 0;
  int results;
  if (self->semantics >= SINCE_CHARGED_STRINGS) {
    read_arguments (L, self, 2);
  }
  if (rule == CHARGE_SUBJECT) {
    machine_steps_take (L, &self->steps, bytes_at (L, 1) / STEP_SCANNED_BYTES);
  } else if (rule == CHARGE_SKIM) {
    machine_steps_take (L, &self->steps, skim_steps (self, bytes_at (L, 1)));
  } else if (rule == CHARGE_SEARCH) {
    part = searched_of (L);
  } else if (rule == CHARGE_OFFSET) {
    part = offset_of (L);
  } else if (rule == CHARGE_KEYS && machine_compact_test (L, 1) == NULL) {
    luaL_checktype (L, 1, LUA_TTABLE); /* the function would name no line */
    steps = count_keys (L);
  } else if (rule == CHARGE_MARKER && lua_istable (L, 1)) {
    machine_undo_log_note_metatable (L, self, 1);
  } else if (rule == CHARGE_LIST && lua_isnoneornil (L, 3)
             && machine_length_is_steady (L, self, 1)) {
    lua_settop (L, 2);
    lua_pushinteger (L, machine_length_border (L, self, 1));
  }
  results = call_charged (L);
  if (rule == CHARGE_SEARCH) {
    steps = searched_bytes (L, part, results) / STEP_SCANNED_BYTES;
  } else if (rule == CHARGE_OFFSET) {
    steps = skim_steps (self, offset_bytes (L, part, results));
  }
  for (int at = -results; at < 0; at++) {
    steps += lua_isthread (L, at) ? STEPS_PER_COROUTINE
                                  : 1 + bytes_at (L, at) / STEP_COPIED_BYTES;
  }
  machine_steps_take (L, &self->steps, steps);
  if (results > LUA_MINSTACK) {
    machine_steps_check_results (L, &self->steps, results);
  }
  return results;
}

int machine_atomic_charged (lua_State *L) {
  static const char *const rules[] = { "results", "subject", "search", "keys",
                                       "marker", "offset", "skim", "list",
                                       NULL };
  int rule = luaL_checkoption (L, 3, NULL, rules);
#ifndef LUA_JITLIBNAME
  /* call_charged would give such a function the wrong upvalues. */
  luaL_argcheck (L, !lua_iscfunction (L, 1) || !lua_getupvalue (L, 1, 1), 1,
                 "expected no upvalues");
#endif
  lua_pushvalue (L, CHARGED_MACHINE);
  lua_pushvalue (L, 1);
  lua_pushvalue (L, 2);
  lua_pushinteger (L, rule);
  lua_pushcclosure (L, charged, 4);
  return 1;
}
