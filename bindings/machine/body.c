/* SPDX-License-Identifier: MIT
**
** body.c - the functions that run in protected calls of a Lua state machine.
**
** These functions may raise Lua errors. So that an error leaks nothing, they
** own no C memory and append their results to the request's buffer. */

#include "bindings/machine/state.h"
#include "bindings/value/value.h"

/* If the machine's snapshot() returned an iterator, restore() reads the
** snapshot in strings of this size. */
#define RESTORE_PIECE ((size_t)64 * 1024)

/* ---- slots ------------------------------------------------------------- */

/* The address of this variable is the registry key of a table in which
** protected calls store values for their caller (state.h). */
static const char slots_key = 0;

void machine_push_slots (lua_State *L) {
  lua_pushlightuserdata (L, (void *)&slots_key);
  lua_rawget (L, LUA_REGISTRYINDEX);
}

void machine_set_slot (lua_State *L, int slot) {
  lua_pushlightuserdata (L, (void *)&slots_key);
  lua_rawget (L, LUA_REGISTRYINDEX);
  if (lua_isnil (L, -1)) {
    lua_pop (L, 1);
    lua_createtable (L, MACHINE_SLOT_COUNT, 0);
    lua_pushlightuserdata (L, (void *)&slots_key);
    lua_pushvalue (L, -2);
    lua_rawset (L, LUA_REGISTRYINDEX);
  }
  lua_insert (L, -2);
  lua_rawseti (L, -2, slot);
  lua_pop (L, 1);
}

/* ---- values ------------------------------------------------------------ */

/* Appends the encoding of the value on top of the stack to the request's output
** buffer. Raises an error if the value cannot be encoded, and halts the machine
** if memory runs out. */
void machine_encode_top (lua_State *L, struct machine_job *job) {
  struct raft_detail detail;
  struct raft_buffer *bytes = &job->request->bytes;
  int status;
  detail.text[0] = '\0';
  job->offset = bytes->size;
  status = machine_encode_value (L, &job->self->heap, -1, bytes, &detail);
  if (status == RAFT_ENOMEM) {
    machine_halt (job->self, RAFT_ENOMEM, raft_error_text (status));
  }
  if (status != RAFT_OK) {
    (void)luaL_error (L, "the machine's answer cannot be encoded: %s",
                      detail.text);
  }
}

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

bool machine_push_method (lua_State *L, enum machine_method method) {
  lua_getfield (L, MACHINE_SLOT_INSTANCE, machine_method_name (method));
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
#if LUA_VERSION_NUM >= 503
  lua_pushinteger (L, (lua_Integer)value);
#else
  lua_pushnumber (L, (lua_Number)value);
#endif
  lua_setfield (L, -2, name);
}

/* ---- functions that run inside a protected Lua call -------------------- */

/* Appends the message of the last Lua error to the request's buffer, as an
** encoded string. */
void machine_body_message (lua_State *L, struct machine_job *job) {
  lua_pushvalue (L, MACHINE_SLOT_TEXT);
  lua_pushvalue (L, MACHINE_SLOT_ERROR);
  lua_call (L, 1, 1);
  if (lua_type (L, -1) == LUA_TSTRING
      && lua_rawlen (L, -1) > MACHINE_RESULT_MAX / 2) {
    lua_pushliteral (L, "an error with a text that is too long");
  }
  machine_encode_top (L, job);
}

void machine_seed_random (struct lua_machine *self,
                          const struct machine_entry *entry) {
  self->random = entry->random;
  self->drawn = 0;
}

void machine_push_entry (lua_State *L, struct lua_machine *self,
                         const struct machine_entry *entry) {
  machine_seed_random (self, entry);
  lua_createtable (L, 0, 3);
  set_number (L, "index", entry->index);
  set_number (L, "time", entry->time);
  lua_pushvalue (L, MACHINE_SLOT_RANDOM);
  lua_setfield (L, -2, "random");
  /* entry.version is set only for a machine that keeps its state in its own
  ** files. It is omitted for version 1 of the machine's code, so that apply()
  ** sees the same fields as in releases of luaraft without machine versions. */
  if (self->has_files && self->number > 1) {
    set_number (L, "version", self->number);
  }
}

/* The function that restore() receives if the snapshot came from an iterator.
** Each call returns the next 64 KiB of the snapshot, or nil at the end. */
static int next_piece (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, lua_upvalueindex (1));
  size_t left = self->image.size - self->image_at;
  size_t size = left < RESTORE_PIECE ? left : RESTORE_PIECE;
  if (size == 0) {
    lua_pushnil (L);
    return 1;
  }
  lua_pushlstring (L, (const char *)self->image.data + self->image_at, size);
  self->image_at += size;
  return 1;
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

void machine_push_image (lua_State *L, struct lua_machine *self) {
  machine_links_unfold_image (L, self);
  if (self->image.data[0] == MACHINE_IMAGE_LINKED) {
    lua_pushnil (L);
    machine_links_decode (L, self);
  } else if (self->image.data[0] == MACHINE_IMAGE_PIECES) {
    self->image_at = 1;
    lua_pushlightuserdata (L, self);
    lua_pushcclosure (L, next_piece, 1);
  } else {
    struct wire_view value = { self->image.data + 1, self->image.size - 1 };
    machine_links_push_plain (L, self, value);
  }
}

void machine_body_restore (lua_State *L, struct machine_job *job) {
  if (!machine_push_method (L, METHOD_RESTORE)) {
    (void)luaL_error (L, "the machine cannot be restored: it has no method "
                         "'restore'");
  }
  machine_compact_push_image (L, job->self);
  lua_call (L, 2, 0);
}
