/* SPDX-License-Identifier: MIT
**
** module.c - raft.probe, the Lua module with which specs test C functions.
**
** Each file that parts.h lists adds its functions to the module's table, under
** names of the form <noun>_<verb>, such as "quorum_vote". The module is for
** tests only, so the rock does not install it. It may be opened several times
** in one Lua state, because busted opens it for each spec file. */

#include "bindings/compat.h"

#define X(part) void raft_probe_##part (lua_State *L);
#include "spec/probe/parts.h"
#undef X

/* The only exported symbol. The build hides all others, because a library with
** the same names (Debian's libraft) may be loaded into the process. */
__attribute__ ((visibility ("default")))
LUALIB_API int luaopen_raft_probe (lua_State *L);

LUALIB_API int luaopen_raft_probe (lua_State *L) {
  /* Both modules set the finalizers of the same metatables. Lua 5.1 and LuaJIT
  ** would unload raft.core before they finalize objects that are older. */
  lua_getglobal (L, "require");
  lua_pushliteral (L, "raft.core");
  lua_call (L, 1, 0);
  lua_newtable (L);
#define X(part) raft_probe_##part (L);
#include "spec/probe/parts.h"
#undef X
  return 1;
}
