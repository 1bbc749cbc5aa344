/* SPDX-License-Identifier: MIT
**
** compat.h - hides the differences between the C APIs of Lua 5.1, 5.3, 5.4,
** 5.5 and LuaJIT.
**
** Defines the names of Lua 5.3 that bindings/ uses and older versions lack.
** Each definition has an #ifndef, because LuaJIT has some of them. */

#ifndef RAFT_BINDINGS_COMPAT_H
#define RAFT_BINDINGS_COMPAT_H

#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>
#include <stdbool.h>

#if LUA_VERSION_NUM < 502

#ifndef LUA_OK
#define LUA_OK 0
#endif

#ifndef lua_rawlen
#define lua_rawlen(L, index) lua_objlen (L, index)
#endif

#ifndef lua_absindex
#define lua_absindex(L, index)                        \
  ((index) > 0 || (index) <= LUA_REGISTRYINDEX ? (index) \
                                               : lua_gettop (L) + (index) + 1)
#endif

#ifndef lua_copy /* 'to' must be positive */
#define lua_copy(L, from, to) (lua_pushvalue (L, from), lua_replace (L, to))
#endif

/* Newer versions of LuaJIT already have luaL_setfuncs, luaL_newlibtable and
** luaL_newlib. If the macro luaL_newlib is missing, all three are defined
** here. */
#ifndef luaL_newlib

static inline void luaL_setfuncs (lua_State *L, const luaL_Reg *list,
                                  int upvalues) {
  (void)upvalues; /* no caller in bindings/ passes upvalues */
  luaL_register (L, NULL, list);
}

#define luaL_newlibtable(L, list) \
  lua_createtable (L, 0, (int)(sizeof (list) / sizeof (list)[0] - 1))
#define luaL_newlib(L, list) \
  (luaL_newlibtable (L, list), luaL_setfuncs (L, list, 0))

#endif
#endif

#if LUA_VERSION_NUM >= 503
#define binding_push_integer(L, value) lua_pushinteger (L, (lua_Integer)(value))
#else /* lua_Integer may have only 32 bits */
#define binding_push_integer(L, value) lua_pushnumber (L, (lua_Number)(value))
#endif

/* The operators t[at], t[at] = (the value that is popped), #t and a < b, with
** their metamethods. The indexes must be positive. */
#if LUA_VERSION_NUM >= 503
#define binding_get_index(L, t, at) ((void)lua_geti (L, t, at))
#define binding_set_index(L, t, at) lua_seti (L, t, at)
#define binding_length(L, t) luaL_len (L, t)
#define binding_is_less(L, a, b) lua_compare (L, a, b, LUA_OPLT)
#else
#define binding_get_index(L, t, at) \
  (lua_pushinteger (L, at), lua_gettable (L, t))
#define binding_set_index(L, t, at) \
  (lua_pushinteger (L, at), lua_insert (L, -2), lua_settable (L, t))
#define binding_length(L, t) ((lua_Integer)lua_objlen (L, t))
#define binding_is_less(L, a, b) lua_lessthan (L, a, b)
#endif

/* Like lua_rawget. Returns whether the value is not nil. */
static inline bool binding_raw_get (lua_State *L, int table) {
#if LUA_VERSION_NUM >= 503
  return lua_rawget (L, table) != LUA_TNIL;
#else
  lua_rawget (L, table);
  return !lua_isnil (L, -1);
#endif
}

/* Like lua_newstate. Lua 5.5 has a seed, on which the length of a table with
** holes depends. With 'is_repeatable' the seed is the same in every process. */
static inline lua_State *binding_new_state (lua_Alloc allocator, void *context,
                                            bool is_repeatable) {
#if LUA_VERSION_NUM >= 505
  return lua_newstate (allocator, context,
                       is_repeatable ? 1 : luaL_makeseed (NULL));
#else
  (void)is_repeatable;
  return lua_newstate (allocator, context);
#endif
}

/* Turns LuaJIT's compiler on, except in the version that Debian 12 has, where
** it turns it off. There a compiled loop over pairs may end early or crash
** (issues 827 and 829 of LuaJIT/LuaJIT). */
static inline void binding_reset_compiler (lua_State *L) {
#if LUA_VERSION_NUM == 501 /* LuaJIT also loads what was built for Lua 5.1 */
  int top = lua_gettop (L);
  lua_getfield (L, LUA_REGISTRYINDEX, "_LOADED");
  lua_getfield (L, -1, "jit");
  if (lua_istable (L, -1)) {
    lua_getfield (L, -1, "version");
    lua_pushliteral (L, "LuaJIT 2.1.0-beta3");
    lua_getfield (L, -3, lua_rawequal (L, -1, -2) ? "off" : "on");
    (void)lua_pcall (L, 0, 0, 0); /* fails if the JIT is not available */
  }
  lua_settop (L, top);
#else
  (void)L;
#endif
}

/* Use this in place of luaL_openlibs, which turns the compiler on. */
static inline void binding_open_libraries (lua_State *L) {
  luaL_openlibs (L);
  binding_reset_compiler (L);
}

/* Runs as much of the garbage collector as allocating 'kib' KiB would, or for
** 0 one short step. Returns whether that has ended a cycle. */
static inline bool binding_collect_step (lua_State *L, int kib) {
#if LUA_VERSION_NUM >= 505
  return lua_gc (L, LUA_GCSTEP, (size_t)kib * 1024) == 1;
#else
  return lua_gc (L, LUA_GCSTEP, kib) == 1;
#endif
}

#endif
