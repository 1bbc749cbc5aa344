/* SPDX-License-Identifier: MIT
**
** own_lines.c - removes the position in luaraft's sandbox from the text of an
** error (own_lines.h). */

#include "bindings/machine/common/own_lines.h"

#include <stdio.h>
#include <string.h>

/* 'file' is a name from lua/raft/machine/chunks.lua, or the path of a file that
** is loaded before those names apply. */
static bool is_own_file (const char *file) {
  static const char *const names[] = { "raft/machine", "raft/ordered.lua",
                                       "raft/sandbox" };
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    if (strncmp (file, names[i], strlen (names[i])) == 0) {
      return true;
    }
  }
  return strstr (file, "/raft/machine.lua:") != NULL
         || strstr (file, "/raft/machine/loading.lua:") != NULL;
}

/* Returns the size of "FILE.lua:LINE: " at the beginning of 'message' if that
** file is ours, and otherwise 0. */
static size_t own_position_size (const char *message) {
  char head[LUA_IDSIZE + 16];
  char *line;
  size_t digits;
  (void)snprintf (head, sizeof head, "%.*s", (int)sizeof head - 1, message);
  line = strstr (head, ".lua:");
  if (line == NULL) {
    return 0;
  }
  line += strlen (".lua:");
  digits = strspn (line, "0123456789");
  if (digits == 0 || strncmp (line + digits, ": ", 2) != 0) {
    return 0;
  }
  *line = '\0';
  return is_own_file (head) ? (size_t)(line - head) + digits + 2 : 0;
}

int machine_hide_line (lua_State *L) {
  size_t size, hidden;
  const char *message;
  lua_settop (L, 1);
  if (lua_type (L, 1) != LUA_TSTRING) {
    return 1;
  }
  message = lua_tolstring (L, 1, &size);
  hidden = own_position_size (message);
  if (hidden > 0) {
    lua_getfield (L, LUA_REGISTRYINDEX, "raft.hides_lines");
    if (lua_toboolean (L, -1)) {
      lua_pushlstring (L, message + hidden, size - hidden);
      lua_replace (L, 1);
    }
    lua_settop (L, 1);
  }
  return 1;
}
