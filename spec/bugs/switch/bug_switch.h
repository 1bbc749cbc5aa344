/* SPDX-License-Identifier: MIT
**
** bug_switch.h - Lua access to known bugs, in raft.core and raft.probe:
**
**   bugs             { { name = "stale_vote", seen = "Xraft#33",
**                        text = "votes of …" } }
**   set_bug (name)   simulations, members and engines made from now on
**                    have this bug (none if nil). Unknown names raise. */

#ifndef RAFT_BINDINGS_BUG_SWITCH_H
#define RAFT_BINDINGS_BUG_SWITCH_H

#include <string.h>

#include "bindings/compat.h"

#include "base/bug.h"

struct bug_row {
  const char *name;
  const char *seen;
  const char *text;
};

static const struct bug_row bug_rows[] = {
  { NULL, NULL, NULL },
#define X(symbol, name, seen, text) { name, seen, text },
  RAFT_BUGS (X)
#undef X
};

#define BUG_ROWS (int)(sizeof bug_rows / sizeof bug_rows[0])

static int set_bug (lua_State *L) {
  const char *name = luaL_optstring (L, 1, NULL);
  raft_bug_now = RAFT_BUG_NONE;
  if (name == NULL) {
    return 0;
  }
  for (int i = 1; i < BUG_ROWS; i++) {
    if (strcmp (bug_rows[i].name, name) == 0) {
      raft_bug_now = (enum raft_bug)i;
      return 0;
    }
  }
  return luaL_error (L, "there is no bug \"%s\"", name);
}

/* Adds 'bugs' and 'set_bug' to the module table at the top of the stack. */
static void bug_switch_open (lua_State *L) {
  lua_createtable (L, BUG_ROWS - 1, 0);
  for (int i = 1; i < BUG_ROWS; i++) {
    lua_createtable (L, 0, 3);
    lua_pushstring (L, bug_rows[i].name);
    lua_setfield (L, -2, "name");
    lua_pushstring (L, bug_rows[i].seen);
    lua_setfield (L, -2, "seen");
    lua_pushstring (L, bug_rows[i].text);
    lua_setfield (L, -2, "text");
    lua_rawseti (L, -2, i);
  }
  lua_setfield (L, -2, "bugs");
  lua_pushcfunction (L, set_bug);
  lua_setfield (L, -2, "set_bug");
}

#endif
