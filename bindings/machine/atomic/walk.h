/* SPDX-License-Identifier: MIT
**
** walk.h - the two traversals of savable.c: through the tables below a value,
** and through the values that a transaction has written.
**
** No result depends on the order of Lua's keys, or on whether the undo log has
** been pruned. Neither traversal runs Lua code or takes steps. */

#ifndef RAFT_BINDINGS_MACHINE_ATOMIC_WALK_H
#define RAFT_BINDINGS_MACHINE_ATOMIC_WALK_H

#include "bindings/compat.h"
#include "bindings/machine/encode/seen.h"

struct lua_machine;

enum walk_verdict { WALK_FOUND, WALK_SKIP, WALK_DESCEND };

struct walk {
  struct lua_machine *machine;
  /* Judges the table or userdata on top of the stack. It must not descend below
  ** level WIRE_VALUE_DEPTH. It may leave values on the stack. */
  enum walk_verdict (*judge) (lua_State *L, void *context, unsigned level);
  void *context;
  /* The stack index of a set that gets the large tables below which nothing was
  ** found, or 0. */
  int finished;
  struct seen_set seen; /* for those tables, a bit for each level */
  uint64_t pairs;       /* that have been visited */
};

/* Gets a written value on top of the stack, and the stack index of the table
** that it was written to. It may leave values on the stack. */
typedef bool walk_write_fn (lua_State *L, void *context, int target);

/* Returns whether the judge finds the value on top of the stack, or one below
** it. That value is at 'level', which is at least 1. */
bool machine_walk_value (lua_State *L, struct walk *self, unsigned level);

/* Calls 'visit' until it returns true, and returns whether it did. It gets each
** table or userdata that is now in a field which the undo log has noted, and
** perhaps its neighbours in a list. A compact map counts as written to itself.
** With 'only_changes', it may skip a field that has its old value. Only then
** can pruning change what it gets. */
bool machine_walk_writes (lua_State *L, const struct lua_machine *machine,
                          bool only_changes, walk_write_fn *visit,
                          void *context);

#endif
