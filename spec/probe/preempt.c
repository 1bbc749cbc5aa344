/* SPDX-License-Identifier: MIT
**
** preempt.c - lets specs preempt a coroutine, as HAProxy does.
**
** preempt_every (thread, n) makes the coroutine yield after each n
** instructions, where Lua allows it. So do the coroutines that inherit its
** hook. With n = 0 it removes the hook. With a true third argument, the hook
** also follows lines, as a debugger's does. It needs Lua 5.3 or later. */

#include "bindings/compat.h"

void raft_probe_preempt (lua_State *L);

#if LUA_VERSION_NUM >= 503

static void on_count (lua_State *L, lua_Debug *ar) {
  if (ar->event == LUA_HOOKCOUNT && lua_isyieldable (L)) {
    (void)lua_yield (L, 0);
  }
}

static int preempt_every (lua_State *L) {
  int count = (int)luaL_checkinteger (L, 2);
  int mask = LUA_MASKCOUNT | (lua_toboolean (L, 3) ? LUA_MASKLINE : 0);
  luaL_checktype (L, 1, LUA_TTHREAD);
  lua_sethook (lua_tothread (L, 1), on_count, count ? mask : 0, count);
  return 0;
}

void raft_probe_preempt (lua_State *L) {
  lua_pushcfunction (L, preempt_every);
  lua_setfield (L, -2, "preempt_every");
}

#else

void raft_probe_preempt (lua_State *L) {
  (void)L;
}

#endif
