/* SPDX-License-Identifier: MIT
**
** machine.c - lets specs open and call a Lua state machine, through the
** userdata of bindings/machine/handle/handle.c. */

#include "bindings/machine/machine.h"
#include "bindings/machine/memory/spare.h"

void raft_probe_machine (lua_State *L);

/* spare_memory (root) returns how many more bytes the process may use,
** according to the files in proc/ and sys/ under the directory 'root'. */
static int spare_memory (lua_State *L) {
  lua_pushnumber (L,
                  (lua_Number)machine_spare_memory (luaL_checkstring (L, 1)));
  return 1;
}

void raft_probe_machine (lua_State *L) {
  lua_pushcfunction (L, spare_memory);
  lua_setfield (L, -2, "spare_memory");
  binding_machine_handle_open (L);
}
