/* SPDX-License-Identifier: MIT
**
** pack.c - string.pack, packsize and unpack, with the same bytes on every host.
** What a format leaves to the host is as on a little-endian one of 64 bits. */

#include <math.h>

#include "bindings/machine/internal.h"
#include "bindings/machine/sandbox/sandbox.h"

#if LUA_VERSION_NUM >= 503

#define MACHINE lua_upvalueindex (1)
#define ORIGINAL lua_upvalueindex (2) /* Lua's function of the same name */

#define PACKED_MAX (64.0 * 1024 * 1024) /* as for string.rep */
#define FORMAT_MAX 100000 /* bytes; the results of unpack must fit the stack */

static bool is_digit (char c) {
  return c >= '0' && c <= '9';
}

/* Returns what stands for an option that depends on the host, or NULL. */
static const char *portable (const char *option) {
  if (option[0] == '=') {
    return "<";
  } else if (is_digit (option[1])) {
    return NULL;
  }
  switch (option[0]) {
    case '!': return "!8";
    case 'l': return "i8";
    case 'L':
    case 'T': return "I8";
    case 's': return "s8";
    default: return NULL;
  }
}

/* Replaces the first argument by a portable format. Returns the sum of the
** sizes that the format names. */
static double fix_format (lua_State *L, struct lua_machine *self) {
  size_t size;
  const char *format = luaL_checklstring (L, 1, &size);
  double sum = 0, number = 0;
  luaL_Buffer buffer;
  luaL_argcheck (L, size <= FORMAT_MAX, 1, "format too long");
  machine_steps_take (L, &self->steps, 1 + size);
  luaL_buffinit (L, &buffer);
  luaL_addchar (&buffer, '<');
  for (const char *at = format; *at != '\0'; at++) {
    const char *other = portable (at);
    if (other != NULL) {
      luaL_addstring (&buffer, other);
    } else {
      luaL_addchar (&buffer, *at);
    }
    if (is_digit (*at)) {
      number = number * 10 + (*at - '0');
    } else {
      sum += number;
      number = 0;
    }
  }
  luaL_pushresult (&buffer);
  lua_replace (L, 1);
  luaL_argcheck (L, sum + number <= PACKED_MAX, 1, "format result too large");
  return sum + number;
}

static double string_bytes (lua_State *L, int first) {
  double bytes = 0;
  for (int at = lua_gettop (L); at >= first; at--) {
    if (lua_type (L, at) == LUA_TSTRING) {
      bytes += (double)lua_rawlen (L, at);
    }
  }
  return bytes;
}

static int pack_pack (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, MACHINE);
  double sizes = fix_format (L, self), strings = string_bytes (L, 2);
  double bytes = sizes + strings + (double)lua_rawlen (L, 1);
  if (bytes > PACKED_MAX) {
    return luaL_error (L, "resulting string too large");
  }
  /* Their sum would count a string of a fixed size twice. */
  machine_steps_admit (L, &self->steps,
                       (uint64_t)(sizes > strings ? sizes : strings),
                       STEP_SCANNED_BYTES);
  machine_steps_take (L, &self->steps, (uint64_t)bytes / STEP_SCANNED_BYTES);
  for (int at = lua_gettop (L); at > 1; at--) {
    if (lua_type (L, at) == LUA_TNUMBER && isnan (lua_tonumber (L, at))) {
      lua_pushnumber (L, fabs (NAN)); /* its sign differs between systems */
      lua_replace (L, at);
    }
  }
  (void)machine_sandbox_call (L, self, ORIGINAL, 1, "pack");
  machine_steps_admit_long (L, &self->steps, lua_rawlen (L, -1), 0);
  return 1;
}

static int pack_size (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, MACHINE);
  (void)fix_format (L, self);
  return machine_sandbox_call (L, self, ORIGINAL, 1, "packsize");
}

static int pack_unpack (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, MACHINE);
  int count;
  (void)fix_format (L, self);
  /* The format has at least one byte for each result. */
  machine_steps_check_results (L, &self->steps, (int)lua_rawlen (L, 1));
  count = machine_sandbox_call (L, self, ORIGINAL, 1, "unpack");
  luaL_checkstack (L, LUA_MINSTACK, "too many results");
  machine_steps_take (L, &self->steps,
                      (uint64_t)string_bytes (L, 1) / STEP_COPIED_BYTES);
  return count;
}

#endif

void machine_sandbox_add_pack (lua_State *L, struct lua_machine *self) {
  static const luaL_Reg functions[] = {
#if LUA_VERSION_NUM >= 503
    { "pack", pack_pack }, { "packsize", pack_size }, { "unpack", pack_unpack },
#endif
    { NULL, NULL }
  };
  lua_getglobal (L, "string");
  for (const luaL_Reg *one = functions; one->name != NULL; one++) {
    lua_pushlightuserdata (L, self);
    lua_getfield (L, SANDBOX_MADE + 1, one->name);
    lua_pushcclosure (L, one->func, 2);
    lua_setfield (L, SANDBOX_MADE, one->name);
  }
  lua_settop (L, SANDBOX_MADE);
}
