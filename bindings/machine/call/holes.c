/* SPDX-License-Identifier: MIT
**
** holes.c - the part of the debug hook that looks for holes in the lists that a
** watched machine passes to functions such as ipairs (holes.h). */

#include "bindings/machine/call/holes.h"

#include <string.h>

/* Larger tables are not examined, so that filling a list stays linear. */
#define KEYS_MAX 100
#define LINES_KEY "raft.watched_lines" /* in the registry */

void machine_holes_watch (lua_State *L, struct machine_holes *holes) {
  *holes = (struct machine_holes){ .events = LUA_MASKCALL };
  for (int i = 0; i < MACHINE_HOLES_FUNCTIONS; i++) {
    holes->functions[i] = lua_topointer (L, i + 1);
  }
}

void machine_holes_watch_lines (lua_State *L, struct machine_holes *holes) {
  lua_pushvalue (L, 1);
  lua_setfield (L, LUA_REGISTRYINDEX, LINES_KEY);
  holes->events |= LUA_MASKLINE;
}

void machine_holes_stop (struct machine_holes *holes) {
  holes->events = 0;
}

int machine_holes_take (lua_State *L, struct machine_holes *holes) {
  if (holes->function == 0) {
    return 0;
  }
  lua_pushinteger (L, holes->function);
  lua_pushnumber (L, holes->last_key);
  lua_pushstring (L, holes->file);
  lua_pushinteger (L, holes->line);
  return 4;
}

/* Returns the greatest key of the table on top of the stack if a lesser one is
** missing, and otherwise 0. Leaves values on the stack. */
static lua_Number key_after_hole (lua_State *L) {
  lua_Number last = 0, count = 0;
  int keys = 0;
  for (lua_pushnil (L); lua_next (L, -2) != 0; lua_pop (L, 1)) {
    lua_Number key = lua_type (L, -2) == LUA_TNUMBER ? lua_tonumber (L, -2) : 0;
    if (++keys > KEYS_MAX) {
      return 0;
    } else if (key >= 1) {
      count++;
      last = key > last ? key : last;
    }
  }
  return last > count ? last : 0;
}

/* Before Lua 5.3, a function of the sandbox calls Lua's table.insert. */
static bool find_caller (lua_State *L, lua_Debug *caller) {
  for (int level = 1; level <= 2 && lua_getstack (L, level, caller); level++) {
    if (lua_getinfo (L, "Sl", caller) && caller->currentline > 0) {
      return true;
    }
  }
  return false;
}

static void examine (lua_State *L, struct machine_holes *holes,
                     lua_Debug *call, int function) {
  static const char ours[] = "@raft/";
  lua_Debug caller;
  if (lua_getlocal (L, call, 1) == NULL || !lua_istable (L, -1)) {
    return;
  }
  holes->last_key = key_after_hole (L);
  if (holes->last_key > 0 && find_caller (L, &caller)
      && strncmp (caller.source, ours, sizeof ours - 1) != 0) {
    holes->function = function;
    holes->line = caller.currentline;
    memcpy (holes->file, caller.short_src, sizeof holes->file);
  }
}

static void on_call (lua_State *L, struct machine_holes *holes,
                     lua_Debug *call) {
  if (holes->function == 0 && lua_getinfo (L, "f", call)) {
    const void *called = lua_topointer (L, -1);
    for (int i = 0; i < MACHINE_HOLES_FUNCTIONS; i++) {
      if (called == holes->functions[i]) {
        examine (L, holes, call, i + 1);
      }
    }
  }
}

/* An error of the watcher must not reach the machine. */
static void on_line (lua_State *L, int line) {
  lua_getfield (L, LUA_REGISTRYINDEX, LINES_KEY);
  lua_rawgeti (L, -1, line);
  if (!lua_isnil (L, -1)) {
    (void)lua_pcall (L, 0, 0, 0);
  }
}

void machine_holes_on_event (lua_State *L, struct machine_holes *holes,
                             lua_Debug *event) {
  int top = lua_gettop (L);
  if (holes->events == 0) {
    return;
  } else if (event->event == LUA_HOOKLINE) {
    on_line (L, event->currentline);
  } else {
    on_call (L, holes, event);
  }
  lua_settop (L, top);
}
