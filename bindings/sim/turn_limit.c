/* SPDX-License-Identifier: MIT
**
** turn_limit.c - limits for one turn of a user's coroutine.
**
** A turn lasts from resuming the coroutine until it next yields. A debug hook
** counts instructions to stop endless loops. The hook is set with lua_sethook,
** because coroutines that the user's code creates would not inherit a hook set
** with debug.sethook. During the turn, a wrapper around Lua's allocator
** enforces a memory limit.
**
** Once the instruction limit is exceeded, every instruction raises an error, so
** even a loop that contains a pcall ends. Turns cannot be nested. */

#include <stdio.h>
#include <string.h>

#include "bindings/sim/sim.h"
#include "bindings/system/time_limit.h"

#define CHECK_INTERVAL 10000 /* instructions between two checks */
#define PREFIX_BYTES 512
#define SOURCE_MAX 4096

struct turn {
  /* The thread that resumes the coroutine. The hook must ignore it, because
  ** LuaJIT applies hooks to all threads. */
  lua_State *driver;
  lua_State *thread; /* the coroutine being limited, or NULL */
  /* multiplies the limit on processor time (system/time_limit.h) */
  int patience;
  lua_Number count;  /* instructions so far */
  lua_Number limit;
  char text[LUA_IDSIZE + 200]; /* error message; empty: not raised yet */
  lua_Alloc allocate; /* Lua's allocator, which this file wraps */
  void *context;
  /* Memory in use. Between turns: that part of it which Lua does not count. */
  double bytes;
  double bytes_max;
  /* Set once the limit has made an allocation fail in this turn. It stays set
  ** even if Lua frees memory afterwards. */
  bool is_full;
  int line; /* last line that ran in 'source'; 0: none */
  char short_source[LUA_IDSIZE];
  /* name of the file whose current line is recorded; empty: none */
  char source[SOURCE_MAX];
  char prefix[PREFIX_BYTES];
};

static const char turn_key = 0;  /* its address is the key in the registry */

static struct turn *find_turn (lua_State *L) {
  struct turn *turn;
  lua_pushlightuserdata (L, (void *)&turn_key);
  lua_rawget (L, LUA_REGISTRYINDEX);
  turn = lua_touserdata (L, -1);
  lua_pop (L, 1);
  return turn;
}

static struct turn *get_turn (lua_State *L) {
  struct turn *turn = find_turn (L);
  if (turn == NULL) {
    lua_pushlightuserdata (L, (void *)&turn_key);
    turn = lua_newuserdata (L, sizeof *turn);
    memset (turn, 0, sizeof *turn);
    lua_rawset (L, LUA_REGISTRYINDEX);
  }
  return turn;
}

/* ---- limiting instructions --------------------------------------------- */

/* Raises the error for exceeding the instruction limit. Later calls reuse the
** first message, so that it keeps pointing at the runaway code and not at the
** code that caught the error. */
static void raise_limit_error (lua_State *L, struct turn *turn) {
  if (turn->text[0] == '\0') {
    char place[LUA_IDSIZE + 16] = "";
    lua_Debug at;
    if (binding_find_user_line (L, turn->prefix, &at)) {
      (void)snprintf (place, sizeof place, "%s:%d: ", at.short_src,
                      at.currentline);
    }
    (void)snprintf (turn->text, sizeof turn->text, "%smore than %.0f "
                    "instructions without waiting for anything: a loop "
                    "without end?", place, (double)turn->limit);
  }
  lua_pushstring (L, turn->text);
  (void)lua_error (L);
}

static void on_line (lua_State *L, struct turn *turn, lua_Debug *debug) {
  (void)lua_getinfo (L, "Sl", debug);
  if (strcmp (debug->source, turn->source) == 0) {
    turn->line = debug->currentline;
    memcpy (turn->short_source, debug->short_src, sizeof debug->short_src);
  }
}

static int mask_of (const struct turn *turn) {
  return LUA_MASKCOUNT | (turn->source[0] != '\0' ? LUA_MASKLINE : 0);
}

static void on_hook (lua_State *L, lua_Debug *debug) {
  struct turn *turn = find_turn (L);
  if (debug->event == LUA_HOOKLINE) {
    on_line (L, turn, debug);
    return;
  }
  turn->count += lua_gethookcount (L);
  if (L == turn->driver || turn->thread == NULL) {
    return;
  }
  binding_time_limit_check (L);
  if (turn->count > turn->limit) {
    lua_sethook (L, on_hook, mask_of (turn), 1);
    raise_limit_error (L, turn);
  }
}

/* ---- limiting memory --------------------------------------------------- */

static void *allocate (void *context, void *block, size_t old_size,
                       size_t size) {
  struct turn *turn = context;
  double more = (double)size - (block == NULL ? 0 : (double)old_size);
  void *moved;
  if (more > 0 && turn->bytes + more > turn->bytes_max) {
    turn->is_full = true;
    return NULL;
  }
  moved = turn->allocate (turn->context, block, old_size, size);
  if (moved != NULL || size == 0) {
    turn->bytes += more;
  }
  return moved;
}

static double counted_bytes (lua_State *L) {
  return lua_gc (L, LUA_GCCOUNT, 0) * 1024.0 + lua_gc (L, LUA_GCCOUNTB, 0);
}

/* Lua 5.5 does not count the long strings that its libraries build. It frees
** each with the allocator that made it, so 'allocate' sees that in any turn,
** and between turns. */
static double uncounted_bytes (lua_State *L, const struct turn *turn) {
  return LUA_VERSION_NUM >= 505 ? turn->bytes - counted_bytes (L) : 0;
}

/* ---- running a coroutine under the limits ------------------------------ */

static lua_Number limit_of (lua_State *L, const char *name) {
  lua_Number value;
  lua_getfield (L, 3, name);
  value = luaL_checknumber (L, -1);
  lua_pop (L, 1);
  return value;
}

static void copy_text (lua_State *L, int index, char *to, size_t size) {
  const char *text = luaL_optstring (L, index, "");
  luaL_argcheck (L, strlen (text) < size, index, "expected a shorter name");
  strcpy (to, text);
}

static void begin_turn (struct turn *turn) {
  (void)binding_time_limit_begin (
    (struct timed_turn){ &turn->thread, turn->prefix, turn->patience });
}

int binding_sim_begin_turn (lua_State *L) {
  lua_State *thread = lua_tothread (L, 1);
  struct turn *turn = get_turn (L);
  luaL_argcheck (L, thread != NULL, 1, "expected a coroutine");
  luaL_argcheck (L, turn->thread == NULL, 1, "expected no turn within one");
  copy_text (L, 2, turn->prefix, sizeof turn->prefix);
  copy_text (L, 4, turn->source, sizeof turn->source);
  turn->limit = limit_of (L, "instructions");
  turn->bytes_max = limit_of (L, "bytes");
  turn->patience = (int)limit_of (L, "patience");
  turn->driver = L;
  turn->count = 0;
  turn->text[0] = '\0';
  turn->line = 0;
  turn->is_full = false;
  turn->bytes += counted_bytes (L);
  turn->allocate = lua_getallocf (L, &turn->context);
  lua_sethook (thread, on_hook, mask_of (turn), CHECK_INTERVAL);
  turn->thread = thread;
  begin_turn (turn);
  lua_setallocf (L, allocate, turn);
  return 0;
}

int binding_sim_end_turn (lua_State *L) {
  struct turn *turn = get_turn (L);
  lua_pushboolean (L, turn->count > turn->limit || turn->is_full);
  if (turn->thread != NULL) {
    (void)binding_time_limit_begin ((struct timed_turn){ NULL, "", 0 });
    lua_setallocf (L, turn->allocate, turn->context);
    turn->bytes = uncounted_bytes (L, turn);
    lua_sethook (turn->thread, NULL, 0, 0);
    turn->thread = NULL;
  }
  return 1;
}

int binding_sim_restart_turn (lua_State *L) {
  lua_Number extra = luaL_optnumber (L, 1, 0);
  struct turn *turn = get_turn (L);
  lua_pushboolean (L, turn->count > turn->limit);
  if (turn->thread != NULL) {
    turn->count = -extra;
    begin_turn (turn);
  }
  return 1;
}

int binding_sim_current_line (lua_State *L) {
  struct turn *turn = get_turn (L);
  if (turn->thread == NULL || turn->line == 0) {
    return 0;
  }
  lua_pushfstring (L, "%s:%d: ", turn->short_source, turn->line);
  return 1;
}
