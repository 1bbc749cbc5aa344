/* SPDX-License-Identifier: MIT
**
** holes.h - notices when a machine passes a list with a hole to a function such
** as ipairs.
**
** A "hole" is a missing index below the greatest one. Such functions may
** silently stop there, so the watcher of lint and the simulator
** (watch/watcher.h) warns of it. A debug hook looks at the calls, so the
** functions stay Lua's own, and the machine's results stay the same. It
** examines only small tables. The same hook can also call the watcher at chosen
** lines. */

#ifndef RAFT_BINDINGS_MACHINE_CALL_HOLES_H
#define RAFT_BINDINGS_MACHINE_CALL_HOLES_H

#include "base/types.h"
#include "bindings/compat.h"

#define MACHINE_HOLES_FUNCTIONS 3

struct machine_holes {
  int events; /* the mask of those that machine_holes_on_event must get */
  const void *functions[MACHINE_HOLES_FUNCTIONS];
  /* The first hole since machine_holes_watch: */
  int function; /* which one got the list, from 1; 0: there is no hole */
  lua_Number last_key;
  char file[LUA_IDSIZE];
  int line;
};

/* Begins to look at the calls of the functions at stack index 1 and above. */
void machine_holes_watch (lua_State *L, struct machine_holes *holes);
/* Also watches lines, after machine_holes_watch. The table at stack index 1 has
** functions by line number. Each is called before its line runs. */
void machine_holes_watch_lines (lua_State *L, struct machine_holes *holes);
/* Ends both, so that the hook does not slow the watcher's own code. */
void machine_holes_stop (struct machine_holes *holes);
/* If there was a hole, pushes the number of the function, the list's last key,
** and the file and line of the call. Returns how many it pushed. */
int machine_holes_take (lua_State *L, struct machine_holes *holes);
/* Handles the events of a hook for calls and lines. */
void machine_holes_on_event (lua_State *L, struct machine_holes *holes,
                             lua_Debug *event);

#endif
