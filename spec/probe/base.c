/* SPDX-License-Identifier: MIT
**
** base.c - lets specs call the functions of core/base.
**
** This file exposes checksums, error names, limits and the catching of failed
** assertions to Lua. The userdata raft.probe.store holds an arena, a buffer and
** slices. 64-bit numbers are passed as strings of 16 hexadecimal digits. */

#include <string.h>

#include "base/buffer.h"
#include "base/bytes.h"
#include "base/checksum.h"
#include "base/chunk.h"
#include "base/duration.h"
#include "base/error.h"
#include "base/limit.h"
#include "base/panic.h"
#include "base/slice.h"
#include "bindings/value/field.h"

#define STORE "raft.probe.store"
#define STORE_SLICES 64

struct store {
  struct raft_arena arena;
  struct raft_buffer buffer;
  struct raft_chunk chunk;
  struct raft_slice slices[STORE_SLICES];
};

void raft_probe_base (lua_State *L);

/* checksum (bytes, salt) returns the checksum in hexadecimal. */
static int base_checksum (lua_State *L) {
  size_t size;
  const char *data = luaL_checklstring (L, 1, &size);
  uint64_t salt = (uint64_t)luaL_optnumber (L, 2, 0);
  field_push_hex (L, raft_checksum (data, size, salt));
  return 1;
}

/* error_of_name (name) returns the error's number, or 0 for an unknown name. */
static int base_error_of_name (lua_State *L) {
  size_t size;
  const char *name = luaL_checklstring (L, 1, &size);
  lua_pushinteger (L, raft_error_from_name (name, size));
  return 1;
}

/* error_name (number) returns the error's name and its description. */
static int base_error_name (lua_State *L) {
  int code = (int)luaL_checknumber (L, 1);
  lua_pushstring (L, raft_error_name (code));
  lua_pushstring (L, raft_error_text (code));
  return 2;
}

/* error_detail (text) returns the message that raft_fail writes for this text,
** and the error code that raft_fail returns. */
static int base_error_detail (lua_State *L) {
  struct raft_detail detail;
  int code
    = raft_fail (&detail, RAFT_ECORRUPT, "<%s>", luaL_checkstring (L, 1));
  lua_pushstring (L, detail.text);
  lua_pushinteger (L, raft_fail (NULL, code, "nobody reads this"));
  return 2;
}

/* limits_set (name, value, ...) changes default limits in this order, and
** returns all limits by name. If a change is refused, returns nil and an error
** code. */
static int base_limits_set (lua_State *L) {
  struct raft_limits limits;
  int status = RAFT_OK;
  raft_limits_default (&limits);
  for (int i = 1; status == RAFT_OK && i <= lua_gettop (L); i += 2) {
    status = raft_limits_set (&limits, luaL_checkstring (L, i),
                              (uint64_t)luaL_checknumber (L, i + 1));
  }
  if (status != RAFT_OK) {
    lua_pushnil (L);
    lua_pushstring (L, raft_error_name (status));
    return 2;
  }
  lua_newtable (L);
#define X(name, value, unit, reason) \
  field_set_number (L, #name, limits.name);
  RAFT_LIMITS (X)
#undef X
  return 1;
}

/* u64_bytes (hex) returns the 8 bytes that raft_store_u64 writes for this
** number, and the number that raft_load_u64 reads back from them, in hex. */
static int base_u64_bytes (lua_State *L) {
  uint8_t bytes[9] = { 0 };
  uint64_t value;
  lua_settop (L, 1);
  lua_createtable (L, 0, 1);
  lua_insert (L, 1);
  lua_setfield (L, 1, "value");
  {
    struct field_table table = field_open (L, 1, "u64", "value ");
    value = field_bits (&table, "value");
  }
  raft_store_u64 (bytes + 1, value); /* deliberately unaligned */
  lua_pushlstring (L, (const char *)bytes + 1, 8);
  field_push_hex (L, raft_load_u64 (bytes + 1));
  return 2;
}

/* ---- panics ------------------------------------------------------------ */

static void fail_inside (struct raft_guard *inner, bool also_outside) {
  raft_guard_enter (inner);
  if (setjmp (inner->jump) == 0) {
    int answer = 41;
    raft_assert (answer == 42);
  }
  raft_guard_leave (inner);
  if (also_outside) {
    raft_assert (also_outside == false);
  }
}

/* guarded (also_outside): fails an assertion inside two nested raft_guards. If
** 'also_outside' is true, a second assertion fails after the inner guard has
** ended. Returns the assertion text that the inner and the outer guard caught,
** or "" for a guard that caught nothing. */
static int base_guarded (lua_State *L) {
  struct raft_guard outer, inner;
  bool also_outside = lua_toboolean (L, 1) != 0;
  raft_guard_enter (&outer);
  if (setjmp (outer.jump) == 0) {
    fail_inside (&inner, also_outside);
  }
  raft_guard_leave (&outer);
  lua_pushstring (L, inner.what);
  lua_pushstring (L, outer.what);
  return 2;
}

/* ---- memory ------------------------------------------------------------ */

static struct store *check_store (lua_State *L) {
  return luaL_checkudata (L, 1, STORE);
}

static int push_status (lua_State *L, int status) {
  lua_pushstring (L, raft_error_name (status));
  return 1;
}

/* store () returns a userdata with an arena, an empty buffer and empty
** slices. */
static int base_store (lua_State *L) {
  struct store *store = lua_newuserdata (L, sizeof *store);
  memset (store, 0, sizeof *store);
  raft_arena_init (&store->arena);
  raft_buffer_init (&store->buffer, &store->arena.memory);
  raft_chunk_init (&store->chunk, &store->arena.memory);
  luaL_getmetatable (L, STORE);
  lua_setmetatable (L, -2);
  return 1;
}

static int store_clear (lua_State *L) {
  struct store *store = check_store (L);
  raft_arena_clear (&store->arena);
  raft_buffer_init (&store->buffer, &store->arena.memory);
  raft_chunk_init (&store->chunk, &store->arena.memory);
  memset (store->slices, 0, sizeof store->slices);
  return 0;
}

/* fail (n, count): makes 'count' allocations fail, starting with the nth from
** now. */
static int store_fail (lua_State *L) {
  struct store *store = check_store (L);
  store->arena.fail_at
    = store->arena.calls + (uint64_t)luaL_checknumber (L, 2);
  store->arena.fail_count = (uint64_t)luaL_optnumber (L, 3, 1);
  return 0;
}

/* memory () returns a table with the bytes in use ('bytes'), their maximum so
** far ('peak'), and the number of allocations ('calls'). */
static int store_memory (lua_State *L) {
  struct store *store = check_store (L);
  lua_createtable (L, 0, 3);
  field_set_number (L, "bytes", store->arena.bytes);
  field_set_number (L, "peak", store->arena.peak);
  field_set_number (L, "calls", store->arena.calls);
  return 1;
}

/* churn (count, size) returns the bytes that the arena keeps for reuse, at two
** times: after it has allocated 'count' blocks of 'size' bytes, and after it
** has released them all. */
static int store_churn (lua_State *L) {
  struct raft_arena *arena = &check_store (L)->arena;
  size_t count = (size_t)luaL_checknumber (L, 2);
  size_t size = (size_t)luaL_checknumber (L, 3);
  void **blocks = lua_newuserdata (L, count * sizeof *blocks);
  for (size_t i = 0; i < count; i++) {
    blocks[i] = raft_allocate_zeroed (&arena->memory, size);
  }
  lua_pushnumber (L, (lua_Number)arena->spare_bytes);
  for (size_t i = 0; i < count; i++) {
    raft_release (&arena->memory, blocks[i], size);
  }
  lua_pushnumber (L, (lua_Number)arena->spare_bytes);
  return 2;
}

/* append (bytes) appends to the buffer. Returns "ok" or "no_memory". */
static int store_append (lua_State *L) {
  struct store *store = check_store (L);
  size_t size;
  const char *data = luaL_checklstring (L, 2, &size);
  return push_status (L, raft_buffer_append (&store->buffer, data, size));
}

static int store_consume (lua_State *L) {
  struct store *store = check_store (L);
  raft_buffer_consume (&store->buffer, (size_t)luaL_checknumber (L, 2));
  return 0;
}

/* bytes () returns the contents of the buffer. */
static int store_bytes (lua_State *L) {
  struct store *store = check_store (L);
  lua_pushlstring (L, (const char *)store->buffer.data, store->buffer.size);
  return 1;
}

static int store_free (lua_State *L) {
  struct store *store = check_store (L);
  raft_buffer_free (&store->buffer);
  raft_chunk_free (&store->chunk);
  return 0;
}

static struct raft_slice *check_slice (lua_State *L, struct store *store) {
  lua_Number number = luaL_checknumber (L, 2);
  luaL_argcheck (L, number >= 1 && number <= STORE_SLICES, 2, "no such slice");
  return &store->slices[(int)number - 1];
}

/* cut (n, bytes) copies the bytes into slice n. Returns "ok" or "no_memory". */
static int store_cut (lua_State *L) {
  struct store *store = check_store (L);
  struct raft_slice *slice = check_slice (L, store);
  size_t size;
  const char *data = luaL_checklstring (L, 3, &size);
  struct raft_slice cut = { NULL, NULL, 0 };
  int status = raft_chunk_copy (&store->chunk, data, size, &cut);
  if (status == RAFT_OK) {
    raft_slice_release (slice);
    *slice = cut;
  }
  return push_status (L, status);
}

/* share (n, m): makes slice n refer to the same bytes as slice m. */
static int store_share (lua_State *L) {
  struct store *store = check_store (L);
  struct raft_slice *slice = check_slice (L, store);
  struct raft_slice other;
  lua_remove (L, 2);
  other = raft_slice_retain (*check_slice (L, store));
  raft_slice_release (slice);
  *slice = other;
  return 0;
}

static int store_slice (lua_State *L) {
  struct store *store = check_store (L);
  struct raft_slice *slice = check_slice (L, store);
  lua_pushlstring (L, (const char *)slice->data, slice->size);
  return 1;
}

static int store_release (lua_State *L) {
  struct store *store = check_store (L);
  raft_slice_release (check_slice (L, store));
  return 0;
}

static const luaL_Reg methods[] = {
  { "append", store_append },   { "bytes", store_bytes },
  { "clear", store_clear },     { "consume", store_consume },
  { "cut", store_cut },         { "fail", store_fail },
  { "free", store_free },       { "memory", store_memory },
  { "release", store_release }, { "share", store_share },
  { "slice", store_slice },     { "churn", store_churn },
  { NULL, NULL }
};

/* Adds each argument, a duration in microseconds, to an empty histogram.
** Returns the list of bucket counts, the total duration, and the longest
** one. */
static int base_durations (lua_State *L) {
  struct raft_durations durations;
  int count = lua_gettop (L);
  memset (&durations, 0, sizeof durations);
  for (int i = 1; i <= count; i++) {
    raft_durations_add (&durations, (raft_time)luaL_checknumber (L, i));
  }
  lua_createtable (L, RAFT_DURATION_BUCKETS, 0);
  for (int i = 0; i < RAFT_DURATION_BUCKETS; i++) {
    lua_pushnumber (L, (lua_Number)durations.buckets[i]);
    lua_rawseti (L, -2, i + 1);
  }
  lua_pushnumber (L, (lua_Number)durations.total);
  lua_pushnumber (L, (lua_Number)durations.longest);
  return 3;
}

static const luaL_Reg functions[] = {
  { "checksum", base_checksum },
  { "durations", base_durations },
  { "error_detail", base_error_detail },
  { "error_name", base_error_name },
  { "error_of_name", base_error_of_name },
  { "guarded", base_guarded },
  { "limits_set", base_limits_set },
  { "store", base_store },
  { "u64_bytes", base_u64_bytes },
  { NULL, NULL }
};

void raft_probe_base (lua_State *L) {
  luaL_newmetatable (L, STORE);
  lua_pushcfunction (L, store_clear);
  lua_setfield (L, -2, "__gc");
  lua_newtable (L);
  luaL_setfuncs (L, methods, 0);
  lua_setfield (L, -2, "__index");
  lua_pop (L, 1);
  luaL_setfuncs (L, functions, 0);
}
