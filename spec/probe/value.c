/* SPDX-License-Identifier: MIT
**
** value.c - encoding and decoding Lua values when memory runs out. */

#include <stdlib.h>

#include "bindings/compat.h"
#include "bindings/value/value.h"

void raft_probe_value (lua_State *L);

/* value_encode_fail (value, n) encodes a value while the nth allocation for the
** output buffer fails. Returns the status, and whether the buffer is
** unchanged. */
static int probe_encode_fail (lua_State *L) {
  lua_Number fail_at = luaL_checknumber (L, 2);
  struct raft_detail detail = { "" };
  struct raft_arena arena;
  struct raft_buffer out;
  int status;
  bool as_before;
  raft_arena_init (&arena);
  arena.fail_at = (uint64_t)fail_at;
  arena.fail_count = 1;
  raft_buffer_init (&out, &arena.memory);
  /* The next call raises a Lua error if the Lua stack cannot grow. That would
  ** leak the arena, but the stack has enough space here. value_lua_fail tests
  ** the case in which Lua raises. */
  status = binding_value_encode (L, 1, &out, &detail);
  as_before = out.size == 0;
  raft_arena_clear (&arena);
  lua_pushstring (L, raft_error_name (status));
  lua_pushboolean (L, as_before);
  return 2;
}

/* ---- a Lua state whose memory runs out --------------------------------- */

struct meter {
  size_t live;       /* bytes in use */
  uint64_t calls;    /* allocations that need more memory */
  uint64_t fail_at;  /* allocations fail from this one on; 0: none */
};

static void *meter_allocate (void *user, void *block, size_t old_size,
                             size_t size) {
  struct meter *meter = user;
  void *moved;
  if (block == NULL) {
    /* For a new block, Lua passes the object's type as old_size. */
    old_size = 0;
  }
  if (size == 0) {
    free (block);
    meter->live -= old_size;
    return NULL;
  }
  if (size > old_size) {
    meter->calls++;
    if (meter->fail_at != 0 && meter->calls >= meter->fail_at) {
      return NULL;
    }
  }
  moved = realloc (block, size);
  if (moved != NULL) {
    meter->live = meter->live - old_size + size;
  }
  return moved;
}

struct round_trip {
  const uint8_t *data;
  size_t size;
  struct raft_buffer *out;
  int status;
};

/* Takes a struct round_trip as a light userdata. Decodes its bytes, and encodes
** the value again. */
static int run_round_trip (lua_State *L) {
  struct round_trip *trip = lua_touserdata (L, 1);
  struct raft_detail detail;
  trip->status = binding_value_decode (L, trip->data, trip->size, &detail);
  if (trip->status == RAFT_OK) {
    trip->status = binding_value_encode (L, -1, trip->out, &detail);
  }
  return 0;
}

/* Calls run_round_trip in a new Lua state. Lua's allocations during that call
** fail from number 'fail_after' on. Returns "ok", the name of an error code, or
** "raised" for a Lua error. */
static const char *try_round_trip (struct meter *meter,
                                   struct round_trip *trip,
                                   uint64_t fail_after) {
  lua_State *inner = binding_new_state (meter_allocate, meter, true);
  const char *how = "raised";
  if (inner == NULL) {
    return "refused"; /* LuaJIT rejects custom allocators on some platforms */
  }
  /* Push the function and its argument before allocations start to fail,
  ** because an error outside lua_pcall would abort the process. */
  lua_pushcfunction (inner, run_round_trip);
  lua_pushlightuserdata (inner, trip);
  meter->fail_at = meter->calls + fail_after;
  if (lua_pcall (inner, 1, 0, 0) == 0) {
    how = raft_error_name (trip->status);
  }
  meter->fail_at = 0;
  lua_close (inner);
  return how;
}

/* value_lua_fail (bytes, n): decodes and re-encodes the bytes while Lua's
** allocations fail from the nth on. Returns the outcome (see try_round_trip),
** the number of leaked bytes, and the size of the encoded output. */
static int probe_lua_fail (lua_State *L) {
  struct round_trip trip;
  struct raft_arena arena;
  struct raft_buffer out;
  struct meter meter = { 0, 0, 0 };
  uint64_t fail_after = (uint64_t)luaL_checknumber (L, 2);
  const char *how;
  size_t out_size;
  trip.data = (const uint8_t *)luaL_checklstring (L, 1, &trip.size);
  raft_arena_init (&arena);
  raft_buffer_init (&out, &arena.memory);
  trip.out = &out;
  trip.status = RAFT_OK;
  how = try_round_trip (&meter, &trip, fail_after);
  out_size = out.size;
  raft_buffer_free (&out);
  meter.live += arena.bytes;
  raft_arena_clear (&arena);
  lua_pushstring (L, how);
  lua_pushnumber (L, (lua_Number)meter.live);
  lua_pushnumber (L, (lua_Number)out_size);
  return 3;
}

static const luaL_Reg functions[]
  = { { "value_encode_fail", probe_encode_fail },
      { "value_lua_fail", probe_lua_fail },
      { NULL, NULL } };

void raft_probe_value (lua_State *L) {
  luaL_setfuncs (L, functions, 0);
}
