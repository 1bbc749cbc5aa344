/* SPDX-License-Identifier: MIT
**
** traverse.h - what links.c and whole.c both need to save a state.
**
** One function copies or surveys (encode/copy.h) a value without converting it,
** with the machine's limits and its names of classes and constants. The others
** call luaraft's own Lua code in the machine's Lua state. */

#ifndef RAFT_BINDINGS_MACHINE_LINKS_TRAVERSE_H
#define RAFT_BINDINGS_MACHINE_LINKS_TRAVERSE_H

#include "bindings/machine/encode/copy.h"

struct lua_machine;

struct links_traversal {
  struct machine_copy *out; /* NULL: the value is only surveyed */
  struct copy_survey *survey;
  struct raft_detail *detail; /* may be NULL */
  bool may_borrow;            /* these four as in struct copy_rules */
  bool is_graph, is_packed;
  const void *refused;
};

/* Traverses the value on top of the stack, and leaves it there. The errors are
** those of machine_copy_value. */
int machine_links_traverse (lua_State *L, struct lua_machine *self,
                            const struct links_traversal *traversal);

/* Pushes a method of the raft.machine.Links of a sandboxed machine, and that
** object. */
void machine_links_push_method (lua_State *L, const char *name);

/* Like lua_call, but without the limits on instructions and memory, which users
** have chosen for their own code. */
void machine_links_call_unlimited (lua_State *L, struct lua_machine *self,
                                   int arguments, int results);

#endif
