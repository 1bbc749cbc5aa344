/* SPDX-License-Identifier: MIT
**
** parts.c - the userdata raft.parts, which partitions the operations of a
** history by key. The operations on one key form a "part", which is checked for
** linearizability on its own. Each operation is stored with its action (enum
** check_action), such as "read" or "write".
**
** The Lua methods number operations, parts and positions from 1. Calls that
** change the parts run under a guard that catches failed assertions
** (base/panic.h). Lua must not be called inside the guard. */

#include "bindings/check/parts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "bindings/check/check.h"
#include "bindings/check/history.h"
#include "bindings/value/field.h"
#include "bindings/value/value.h"
#include "check/parts.h"
#include "history/history.h"

#define PARTS "raft.parts"
#define SET_ID 4 /* bytes of an element of a set, see CHECK_INSERT */
#define PANICKED 1 /* distinct from all error codes, which are negative */

struct handle {
  struct raft_arena arena;
  struct check_parts parts;
  struct raft_buffer key; /* key of the operation that is being added */
  bool is_closed;
  char why[200];          /* the failed assertion */
};

struct call {
  struct parts_operation operation;
  /* The operation's operands 'first' and 'second' as strings, or NULL for an
  ** operand that is not a string. */
  const char *values[2];
  size_t sizes[2];
  const struct history *history;
  uint32_t number;
  bool flag;
};

static int guarded (struct handle *handle,
                    int (*body) (struct handle *handle, struct call *call),
                    struct call *call) {
  struct raft_guard guard;
  volatile int status = PANICKED;
  raft_guard_enter (&guard);
  if (setjmp (guard.jump) == 0) {
    status = body (handle, call);
  }
  raft_guard_leave (&guard);
  if (status == PANICKED) {
    (void)snprintf (handle->why, sizeof handle->why, "%s", guard.what);
  }
  return status;
}

static struct handle *parts_handle (lua_State *L) {
  struct handle *handle = luaL_checkudata (L, 1, PARTS);
  if (handle->why[0] != '\0') {
    luaL_error (L, "the parts cannot be used: assert: %s", handle->why);
  }
  if (handle->is_closed) {
    luaL_error (L, "expected open parts, got closed ones");
  }
  return handle;
}

/* Pushes true if 'status' is RAFT_OK, and otherwise nil, a message and a code.
** Raises an error after a failed assertion. */
static int answer (lua_State *L, const struct handle *handle, int status) {
  if (status == PANICKED) {
    return luaL_error (L, "assert: %s", handle->why);
  }
  if (status != RAFT_OK) {
    return binding_push_failure (L, status, NULL);
  }
  lua_pushboolean (L, 1);
  return 1;
}

static uint32_t check_number (lua_State *L, int index, size_t most) {
  lua_Number number = luaL_checknumber (L, index);
  luaL_argcheck (L, number >= 1 && number <= (lua_Number)most, index,
                 "expected a number of the history");
  return (uint32_t)number - 1;
}

/* ---- adding operations ------------------------------------------------- */

static int body_add (struct handle *handle, struct call *call) {
  uint32_t *numbers[] = { &call->operation.first, &call->operation.second };
  int i;
  for (i = 0; i < 2; i++) {
    if (call->values[i] != NULL
        && raft_pool_add (&handle->parts.values, call->values[i],
                          call->sizes[i], numbers[i])
             != RAFT_OK) {
      return RAFT_ENOMEM;
    }
  }
  return parts_add (&handle->parts, handle->key.data, handle->key.size,
                    &call->operation);
}

/* add (number, key, action, first, second, chain) -> true; or nil, message,
** code. Adds the operation with that 'number' in the history to the part for
** 'key'. The operands 'first' and 'second' are strings, except for the actions
** "look" and "step". A model in Lua evaluates those two actions, and their
** operands are numbers. 'chain' is optional (core/check/check.h). The caller
** must add operations in ascending order of 'number'. */
static int method_add (lua_State *L) {
  struct handle *handle = parts_handle (L);
  struct call call = { .number = 0 };
  struct raft_detail detail = { "" };
  uint32_t *numbers[] = { &call.operation.first, &call.operation.second };
  int i, status;
  call.operation.number = check_number (L, 2, CHECK_NONE / 2);
  call.operation.action = (enum check_action)binding_check_action (L, 4);
  call.operation.chain = (uint32_t)luaL_optinteger (L, 7, 0);
  lua_settop (L, 6);
  for (i = 0; i < 2; i++) {
    *numbers[i] = CHECK_NONE;
    if (lua_type (L, 5 + i) == LUA_TSTRING) {
      call.values[i] = lua_tolstring (L, 5 + i, &call.sizes[i]);
    } else if (lua_type (L, 5 + i) == LUA_TNUMBER) {
      *numbers[i] = (uint32_t)lua_tonumber (L, 5 + i);
    }
  }
  handle->key.size = 0;
  status = binding_value_encode (L, 3, &handle->key, &detail);
  if (status != RAFT_OK) {
    return binding_push_failure (L, status, &detail);
  }
  return answer (L, handle, guarded (handle, body_add, &call));
}

static int body_event (struct handle *handle, struct call *call) {
  return parts_add_event (&handle->parts, call->number, call->flag);
}

/* event (number, is_return) records the start or the return of an operation as
** the next event of the history. Returns true, or nil, message, code. */
static int method_event (lua_State *L) {
  struct handle *handle = parts_handle (L);
  struct call call = { .number = check_number (L, 2, CHECK_NONE / 2),
                       .flag = lua_toboolean (L, 3) != 0 };
  return answer (L, handle, guarded (handle, body_event, &call));
}

static int body_events (struct handle *handle, struct call *call) {
  const struct history *history = call->history;
  size_t i;
  int status = RAFT_OK;
  for (i = 0; i < history->event_count && status == RAFT_OK; i++) {
    uint32_t event = history->events[i];
    bool is_end = event % 2 == 1;
    if (!is_end || history->operations[event / 2].outcome == HISTORY_OK) {
      status = parts_add_event (&handle->parts, event / 2, is_end);
    }
  }
  return status;
}

/* events (history) -> true; or nil, message, code. Adds the events of a
** raft.history userdata: the start of every operation, and the return of each
** operation whose outcome is "ok". */
static int method_events (lua_State *L) {
  struct handle *handle = parts_handle (L);
  struct call call = { .history = binding_history_get (L, 2) };
  return answer (L, handle, guarded (handle, body_events, &call));
}

static int body_finish (struct handle *handle, struct call *call) {
  return parts_finish (&handle->parts, call->flag);
}

/* finish (unite) -> number of parts; or nil, message, code. Builds the parts,
** once all operations and events have been added. If 'unite' is true, the
** history is not split by key, and all operations form a single part. */
static int method_finish (lua_State *L) {
  struct handle *handle = parts_handle (L);
  struct call call = { .flag = lua_toboolean (L, 2) != 0 };
  int status;
  luaL_argcheck (L, handle->parts.ranges == NULL, 1, "finished twice");
  status = guarded (handle, body_finish, &call);
  if (status != RAFT_OK) {
    return answer (L, handle, status);
  }
  lua_pushinteger (L, (lua_Integer)handle->parts.range_count);
  return 1;
}

/* ---- accessing the parts of a history ---------------------------------- */

static const struct parts_range *check_part (lua_State *L,
                                             const struct handle *handle,
                                             uint32_t *part) {
  *part = check_number (L, 2, handle->parts.range_count);
  return &handle->parts.ranges[*part];
}

/* operation (part, position) looks up the operation at 'position' within a
** part. Returns its number in the whole history, and the number of its key. */
static int method_operation (lua_State *L) {
  const struct handle *handle = parts_handle (L);
  uint32_t part;
  const struct parts_range *range = check_part (L, handle, &part);
  uint32_t position = check_number (L, 3, range->member_count);
  const struct parts_operation *operation
    = parts_get (&handle->parts, part, position);
  lua_pushinteger (L, (lua_Integer)operation->number + 1);
  lua_pushinteger (L, (lua_Integer)operation->part + 1);
  return 2;
}

/* action (part, position) returns the action of an operation, its first operand
** and its chain, or nil for none. It is only for models that run in C. */
static int method_action (lua_State *L) {
  const struct handle *handle = parts_handle (L);
  uint32_t part;
  const struct parts_range *range = check_part (L, handle, &part);
  const struct parts_operation *operation = parts_get (
    &handle->parts, part, check_number (L, 3, range->member_count));
  const struct raft_pool_entry *first;
  luaL_argcheck (L, operation->first < handle->parts.values.count, 3,
                 "expected an operation whose operand is a string");
  first = raft_pool_get (&handle->parts.values, operation->first);
  lua_pushstring (L, binding_check_action_name ((int)operation->action));
  lua_pushlstring (L, (const char *)first->data, first->size);
  if (operation->chain == 0) {
    return 2;
  }
  lua_pushinteger (L, (lua_Integer)operation->chain);
  return 3;
}

/* list (part, first, last) returns the part's events from position 'first' to
** 'last' as a list of numbers, where n is the start of the part's nth operation
** and -n is its return. */
static int method_list (lua_State *L) {
  const struct handle *handle = parts_handle (L);
  uint32_t part, first, i;
  const struct parts_range *range = check_part (L, handle, &part);
  lua_Number last = luaL_checknumber (L, 4);
  first = check_number (L, 3, (size_t)range->event_count + 1);
  luaL_argcheck (L, last >= 0 && last <= (lua_Number)range->event_count, 4,
                 "expected the position of an event");
  lua_newtable (L);
  for (i = first; i < (uint32_t)last; i++) {
    uint32_t event = handle->parts.events[range->events + i];
    lua_Integer position = (lua_Integer)(event / 2) + 1;
    lua_pushinteger (L, event % 2 == 0 ? position : -position);
    lua_rawseti (L, -2, (int)(i - first) + 1);
  }
  return 1;
}

/* place (part, event) -> the number of events in the part, and the position of
** 'event' among them (nil if it is absent). 'event' is n for the start of the
** part's nth operation, and -n for its return. */
static int method_place (lua_State *L) {
  const struct handle *handle = parts_handle (L);
  uint32_t part, i;
  const struct parts_range *range = check_part (L, handle, &part);
  const uint32_t *events = handle->parts.events + range->events;
  lua_Number event = luaL_checknumber (L, 3);
  lua_Number wanted = event > 0 ? event * 2 - 2 : -event * 2 - 1;
  lua_pushinteger (L, (lua_Integer)range->event_count);
  for (i = 0; i < range->event_count; i++) {
    if ((lua_Number)events[i] == wanted) {
      lua_pushinteger (L, (lua_Integer)i + 1);
      return 2;
    }
  }
  return 1;
}

struct filling {
  const struct check_parts *parts;
  uint32_t part;
};

static int fill (struct check *check, const void *context) {
  const struct filling *filling = context;
  return parts_fill (filling->parts, filling->part, check);
}

/* search (part, options) creates a linearizability search for one part of the
** history, or returns nil, message, code. check.c describes the options. */
static int method_search (lua_State *L) {
  const struct handle *handle = parts_handle (L);
  struct filling filling = { .parts = &handle->parts };
  const struct parts_range *range = check_part (L, handle, &filling.part);
  lua_settop (L, 3);
  return binding_check_push (L, 3, range->member_count, fill, &filling);
}

/* bytes () -> the number of bytes that this userdata has allocated */
static int method_bytes (lua_State *L) {
  lua_pushnumber (L, (lua_Number)parts_handle (L)->arena.bytes);
  return 1;
}

static int method_close (lua_State *L) {
  struct handle *handle = luaL_checkudata (L, 1, PARTS);
  handle->is_closed = true;
  raft_arena_clear (&handle->arena);
  return 0;
}

/* Implements core.parts, which returns a userdata without any operations. */
static int parts_new (lua_State *L) {
  struct handle *handle = lua_newuserdata (L, sizeof *handle);
  memset (handle, 0, sizeof *handle);
  raft_arena_init (&handle->arena);
  parts_init (&handle->parts, &handle->arena.memory);
  raft_buffer_init (&handle->key, &handle->arena.memory);
  luaL_getmetatable (L, PARTS);
  lua_setmetatable (L, -2);
  return 1;
}

static int compare_ids (const void *one, const void *other) {
  return memcmp (one, other, SET_ID);
}

/* sorted_set (ids) -> the state of a set with the elements in the string 'ids'.
** Sorting them in Lua would take most of the time of a set's check. */
static int sorted_set (lua_State *L) {
  size_t size, kept = 0;
  const char *ids = luaL_checklstring (L, 1, &size);
  char *set = lua_newuserdata (L, size);
  luaL_argcheck (L, size % SET_ID == 0, 1, "expected ids of 4 bytes");
  memcpy (set, ids, size);
  qsort (set, size / SET_ID, SET_ID, compare_ids);
  for (size_t at = 0; at < size; at += SET_ID) {
    if (kept == 0 || compare_ids (set + kept - SET_ID, set + at) != 0) {
      memmove (set + kept, set + at, SET_ID);
      kept += SET_ID;
    }
  }
  lua_pushlstring (L, set, kept);
  return 1;
}

void binding_parts_open (lua_State *L) {
  static const luaL_Reg methods[] = {
    { "add", method_add },         { "event", method_event },
    { "events", method_events },   { "finish", method_finish },
    { "operation", method_operation }, { "list", method_list },
    { "place", method_place },     { "action", method_action },
    { "search", method_search },   { "bytes", method_bytes },
    { "close", method_close },
    { NULL, NULL },
  };
  binding_define_class (L, PARTS, methods, method_close);
  field_set_function (L, "parts", parts_new);
  field_set_function (L, "sorted_set", sorted_set);
}
