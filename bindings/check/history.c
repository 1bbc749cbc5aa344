/* SPDX-License-Identifier: MIT
**
** history.c - the userdata raft.history: a history that was read from a file.
**
** A history records the operations of clients, for the linearizability check.
** Its events are the starts and ends of these operations.
**
** The userdata holds a history of a million operations in about 100 MB; Lua
** tables would need ten times as much. checker/history/file.lua converts the
** history to tables on demand. The Lua methods number operations and events
** from 1.
**
** feed () reads the file's text under a guard that catches failed assertions
** (base/panic.h). Lua must not be called inside the guard. */

#include "bindings/check/history.h"

#include <stdio.h>
#include <string.h>

#include "base/panic.h"
#include "bindings/value/field.h"
#include "bindings/value/value.h"
#include "history/reader.h"
#include "wire/value.h"

#define HISTORY "raft.history"
#define PANICKED 1 /* distinct from all error codes, which are negative */

#if LUA_VERSION_NUM >= 503
#define INTEGER_MOST INT64_MAX
#else
#define INTEGER_MOST (WIRE_INTEGER_LIMIT - 1)
#endif

/* When the events are sorted: if their times go far back, always, or never. */
enum order { ORDER_AUTO, ORDER_TIME, ORDER_FILE };

struct handle {
  struct raft_arena arena;
  struct history history;
  struct reader reader;
  uint64_t bytes_most; /* memory limit */
  enum order order;
  bool is_open;
  bool is_complete;
  bool is_sorted;
  char why[200]; /* the failed assertion */
};

static struct handle *history_handle (lua_State *L, int index) {
  struct handle *handle = luaL_checkudata (L, index, HISTORY);
  if (!handle->is_open) {
    luaL_error (L, handle->why[0] != '\0'
                     ? "the history cannot be used: assert: %s"
                     : "expected an open history, got a closed one%s",
                handle->why);
  }
  return handle;
}

const struct history *binding_history_get (lua_State *L, int index) {
  return &history_handle (L, index)->history;
}

/* ---- reading a history ------------------------------------------------- */

static int feed (struct handle *handle, const char *data, size_t size,
                 struct raft_detail *detail) {
  int status = reader_feed (&handle->reader, data, size, data == NULL, detail);
  if (status == RAFT_OK && handle->arena.bytes > handle->bytes_most) {
    status = RAFT_ETOO_LARGE;
  }
  if (status == RAFT_OK && data == NULL) {
    reader_free (&handle->reader);
    handle->is_complete = true;
    status = history_split_pairs (&handle->history);
  }
  if (status == RAFT_OK && data == NULL && handle->order != ORDER_FILE
      && (handle->order == ORDER_TIME
          || (!handle->history.is_indexed
              && history_goes_far_back (&handle->history)))) {
    status = history_sort (&handle->history, &handle->is_sorted);
  }
  return status;
}

/* feed (text) parses the next part of the file. Pass nil at the end of the
** file. Returns true, or nil, message, code and the line of the error. */
static int method_feed (lua_State *L) {
  struct handle *handle = history_handle (L, 1);
  struct raft_detail detail = { "" };
  size_t size = 0;
  const char *data = luaL_optlstring (L, 2, NULL, &size);
  struct raft_guard guard;
  volatile int status = PANICKED;
  luaL_argcheck (L, !handle->is_complete, 1, "expected a history without end");
  raft_guard_enter (&guard);
  if (setjmp (guard.jump) == 0) {
    status = feed (handle, data, size, &detail);
  }
  raft_guard_leave (&guard);
  if (status == PANICKED) {
    (void)snprintf (handle->why, sizeof handle->why, "%s", guard.what);
    handle->is_open = false;
    raft_arena_clear (&handle->arena);
    return luaL_error (L, "assert: %s", handle->why);
  }
  if (status != RAFT_OK) {
    (void)binding_push_failure (L, status, &detail);
    lua_pushinteger (L, (lua_Integer)handle->reader.line);
    return 4;
  }
  lua_pushboolean (L, 1);
  return 1;
}

/* ---- operations and events --------------------------------------------- */

/* A pool stores encoded values, each under a number. Decodes the value with
** this 'number' and pushes it. Pushes nil for HISTORY_NONE. */
static void push_value (lua_State *L, const struct raft_pool *pool,
                        uint32_t number) {
  struct raft_detail detail = { "" };
  const struct raft_pool_entry *entry;
  if (number == HISTORY_NONE) {
    lua_pushnil (L);
    return;
  }
  entry = &pool->entries[number];
  if (binding_value_decode (L, entry->data, entry->size, &detail)
      != RAFT_OK) {
    luaL_error (L, "%s", detail.text);
  }
}

static void push_position (lua_State *L, uint32_t position) {
  if (position == HISTORY_NONE) {
    lua_pushnil (L);
  } else {
    lua_pushinteger (L, (lua_Integer)position + 1);
  }
}

/* Pushes a time, as an integer if it is a whole number. A negative number
** stands for a missing time, and is pushed as nil. */
static void push_time (lua_State *L, double time) {
  if (time < 0) {
    lua_pushnil (L);
  } else if (time < (double)WIRE_INTEGER_LIMIT
             && (double)(int64_t)time == time) {
    lua_pushinteger (L, (lua_Integer)time);
  } else {
    lua_pushnumber (L, (lua_Number)time);
  }
}

static const struct history_operation *check_operation (
  lua_State *L, const struct handle *handle) {
  lua_Number number = luaL_checknumber (L, 2);
  luaL_argcheck (L, number >= 1 && number <= (lua_Number)handle->history.count,
                 2, "expected the number of an operation");
  return &handle->history.operations[(size_t)number - 1];
}

/* Returns whether the encoded value is a map. The decoded Lua table would not
** show this, because a map with the keys 1, 2, … looks like a list. */
static bool is_map (const struct raft_pool *values, uint32_t number) {
  uint8_t head
    = number == HISTORY_NONE ? 0 : values->entries[number].data[0];
  return (head & 0xf0) == 0x80 || head == 0xde || head == 0xdf;
}

static uint32_t result_of (const struct history_operation *operation) {
  return operation->outcome == HISTORY_OK ? operation->output : HISTORY_NONE;
}

/* operation (number) returns the operation's name, key, input, outcome, output,
** process and line in the file, and whether the output is a map. The outcome is
** "ok", "fail" or "info", or nil if the operation never ended. */
static int method_operation (lua_State *L) {
  static const char *const outcomes[] = { NULL, "ok", "fail", "info" };
  const struct handle *handle = history_handle (L, 1);
  const struct history *history = &handle->history;
  const struct history_operation *operation = check_operation (L, handle);
  const struct raft_pool_entry *f = &history->words.entries[operation->f];
  lua_pushlstring (L, (const char *)f->data, f->size);
  push_value (L, &history->values, operation->key);
  push_value (L, &history->values, operation->input);
  lua_pushstring (L, outcomes[operation->outcome]);
  push_value (L, &history->values, result_of (operation));
  push_value (L, &history->processes, operation->process);
  lua_pushinteger (L, (lua_Integer)operation->line);
  lua_pushboolean (L, is_map (&history->values, result_of (operation)));
  return 8;
}

/* times (number) returns the positions of the operation's start and end among
** all events, and then the times of these two events. The fifth result is the
** maximum age of the data that a stale read may return. The sixth is the reason
** that the file gives for a failed operation. The seventh is the value of a
** completion that is not "ok", unless it repeats the input. Missing results are
** nil. */
static int method_times (lua_State *L) {
  const struct handle *handle = history_handle (L, 1);
  const struct history_operation *operation = check_operation (L, handle);
  push_position (L, operation->call);
  push_position (L, operation->finish);
  push_time (L, operation->call_time);
  push_time (L, operation->end_time);
  push_time (L, operation->age);
  push_value (L, &handle->history.values, operation->reason);
  push_value (L, &handle->history.values,
              operation->outcome == HISTORY_OK ? HISTORY_NONE
                                               : operation->output);
  return 7;
}

/* event (position) -> the number of the event's operation, and whether the
** event completes that operation */
static int method_event (lua_State *L) {
  const struct handle *handle = history_handle (L, 1);
  lua_Number position = luaL_checknumber (L, 2);
  uint32_t event;
  luaL_argcheck (L, position >= 1
                      && position <= (lua_Number)handle->history.event_count,
                 2, "expected the position of an event");
  event = handle->history.events[(size_t)position - 1];
  lua_pushinteger (L, (lua_Integer)(event / 2) + 1);
  lua_pushboolean (L, event % 2 == 1);
  return 2;
}

/* words () returns a list with one table for each operation name, such as
** "read". The field 'f' is the name, and 'count' says how often it occurs.
** 'first' is the number of the first operation with that name that has an input
** or output. */
static int method_words (lua_State *L) {
  const struct history *history = &history_handle (L, 1)->history;
  size_t count = history->words.count;
  struct seen { uint32_t count, first; } *seen
    = lua_newuserdata (L, (count + 1) * sizeof *seen);
  size_t i;
  memset (seen, 0, (count + 1) * sizeof *seen);
  for (i = 0; i < history->count; i++) {
    const struct history_operation *operation = &history->operations[i];
    struct seen *one = &seen[operation->f];
    one->count++;
    if (one->first == 0 && (operation->input != HISTORY_NONE
                            || result_of (operation) != HISTORY_NONE)) {
      one->first = (uint32_t)i + 1;
    }
  }
  lua_createtable (L, (int)count, 0);
  for (i = 0; i < count; i++) {
    const struct raft_pool_entry *f = &history->words.entries[i];
    lua_createtable (L, 0, 3);
    lua_pushlstring (L, (const char *)f->data, f->size);
    lua_setfield (L, -2, "f");
    field_set_number (L, "count", seen[i].count);
    if (seen[i].first > 0) {
      field_set_number (L, "first", seen[i].first);
    }
    lua_rawseti (L, -2, (int)i + 1);
  }
  return 1;
}

static void set_line (lua_State *L, const char *name, uint32_t line) {
  if (line > 0) {
    field_set_number (L, name, line);
  }
}

/* ignored () returns a list with a table for each field that the reader has
** ignored, with its 'name' and the members of struct ignored_field. The second
** result says whether any read has returned a value. */
static int method_ignored (lua_State *L) {
  const struct ignored *ignored = &history_handle (L, 1)->history.ignored;
  lua_createtable (L, (int)ignored->names.count, 0);
  for (size_t i = 0; i < ignored->names.count; i++) {
    const struct raft_pool_entry *name = &ignored->names.entries[i];
    const struct ignored_field *field = &ignored->fields[i];
    lua_createtable (L, 0, 7);
    lua_pushlstring (L, (const char *)name->data, name->size);
    lua_setfield (L, -2, "name");
    set_line (L, "unnamed_line", field->unnamed_line);
    set_line (L, "nil_line", field->nil_line);
    set_line (L, "keyless_line", field->keyless_line);
    field_set_boolean (L, "varies", field->varies);
    field_set_boolean (L, "is_beside_value", field->is_beside_value);
    field_set_boolean (L, "is_in_read_call", field->is_in_read_call);
    lua_rawseti (L, -2, (int)i + 1);
  }
  lua_pushboolean (L, ignored->has_output);
  return 2;
}

/* begins_with_zero () returns whether the registers that the history reads and
** writes appear to start with the value 0 instead of nil. */
static int method_begins_with_zero (lua_State *L) {
  struct handle *handle = history_handle (L, 1);
  bool begins = false;
  if (history_begins_with_zero (&handle->history, &begins) != RAFT_OK) {
    return luaL_error (L, "not enough memory");
  }
  lua_pushboolean (L, begins);
  return 1;
}

/* counts () returns a table with the numbers of operations, events and
** allocated bytes. Its field 'has_ages' says whether any read limits the age of
** the data that it may return.
**
** 'is_sorted' says whether the events were sorted by time, and 'can_sort'
** whether they can be. If the times in the file jump backwards, and no index
** gives the order, 'back_us' is the size of the jump, 'back_line' is its line,
** and 'is_far' says whether it exceeds a thousandth of the history's
** duration. */
static int method_counts (lua_State *L) {
  const struct handle *handle = history_handle (L, 1);
  const struct history *history = &handle->history;
  lua_createtable (L, 0, 7);
  field_set_number (L, "operations", history->count);
  field_set_number (L, "events", history->event_count);
  field_set_number (L, "bytes", handle->arena.bytes);
  field_set_boolean (L, "has_ages", history->has_ages);
  field_set_boolean (L, "is_sorted", handle->is_sorted);
  field_set_boolean (L, "can_sort", history_can_sort (history));
  if (history->clock.back > 0 && !history->is_indexed) {
    lua_pushnumber (L, (lua_Number)history->clock.back);
    lua_setfield (L, -2, "back_us");
    field_set_number (L, "back_line", history->clock.line);
    field_set_boolean (L, "is_far", history_goes_far_back (history));
  }
  return 1;
}

/* ---- parsing a single value -------------------------------------------- */

/* Parses exactly one value, with optional white space around it. */
static int parse_one (struct parse *parse, bool is_json) {
  int status
    = is_json ? parse_json_space (parse) : parse_edn_space (parse, 0);
  if (status == RAFT_OK) {
    status = is_json ? parse_json (parse, 0) : parse_edn (parse, 0);
  }
  if (status == RAFT_OK) {
    status = is_json ? parse_json_space (parse) : parse_edn_space (parse, 0);
  }
  return status == RAFT_OK && parse->at < parse->size
           ? parse_expected (parse, parse->at, "one value")
           : status;
}

/* parse (text, format) parses one value in the format "json" or "edn". Returns
** true and the value, or nil, message, code. */
static int parse_text (lua_State *L) {
  static const char *const forms[] = { "json", "edn", NULL };
  struct parse parse;
  struct raft_buffer *out;
  size_t size;
  const char *text = luaL_checklstring (L, 1, &size);
  bool is_json = luaL_checkoption (L, 2, NULL, forms) == 0;
  int status;
  out = binding_buffer_push (L);
  parse_init (&parse, out, INTEGER_MOST);
  parse.text = (const uint8_t *)text;
  parse.size = size;
  parse.is_last = true;
  status = parse_one (&parse, is_json);
  if (status == RAFT_OK && parse.inexact != PARSE_NONE) {
    parse.at = parse.inexact;
    status = parse_expected (&parse, parse.at, "a number that is exact");
  }
  parse_free (&parse);
  lua_pushboolean (L, 1);
  if (status == RAFT_OK) {
    status = binding_value_decode (L, out->data, out->size, &parse.detail);
  }
  return status == RAFT_OK ? 2 : binding_push_failure (L, status,
                                                       &parse.detail);
}

/* Frees the history. Closing twice is allowed. */
static int method_close (lua_State *L) {
  struct handle *handle = luaL_checkudata (L, 1, HISTORY);
  handle->is_open = false;
  raft_arena_clear (&handle->arena);
  return 0;
}

/* history (bytes, may_lack_calls, order) -> an empty raft.history that may use
** 'bytes' of memory */
static int history_new (lua_State *L) {
  static const char *const orders[] = { "auto", "time", "file", NULL };
  enum order order = (enum order)luaL_checkoption (L, 3, "auto", orders);
  lua_Number bytes = luaL_checknumber (L, 1);
  bool may_lack_calls = lua_toboolean (L, 2);
  struct handle *handle = lua_newuserdata (L, sizeof *handle);
  luaL_argcheck (L, bytes >= 0, 1, "expected a number of bytes");
  memset (handle, 0, sizeof *handle);
  raft_arena_init (&handle->arena);
  handle->bytes_most = bytes < (lua_Number)RAFT_INDEX_MAX
                         ? (uint64_t)bytes
                         : RAFT_INDEX_MAX;
  history_init (&handle->history, &handle->arena.memory);
  reader_init (&handle->reader, &handle->history, INTEGER_MOST);
  handle->reader.may_lack_calls = may_lack_calls;
  handle->order = order;
  handle->is_open = true;
  luaL_getmetatable (L, HISTORY);
  lua_setmetatable (L, -2);
  return 1;
}

void binding_history_open (lua_State *L) {
  static const luaL_Reg methods[] = {
    { "feed", method_feed },     { "operation", method_operation },
    { "times", method_times },   { "event", method_event },
    { "words", method_words },   { "counts", method_counts },
    { "ignored", method_ignored },
    { "begins_with_zero", method_begins_with_zero },
    { "close", method_close },
    { NULL, NULL },
  };
  binding_define_class (L, HISTORY, methods, method_close);
  field_set_function (L, "history", history_new);
  field_set_function (L, "parse", parse_text);
}
