/* SPDX-License-Identifier: MIT
**
** iterator.h - the functions that pairs returns. Each walks the sorted keys
** that one table had when pairs was called. */

#ifndef RAFT_BINDINGS_MACHINE_SANDBOX_ITERATOR_H
#define RAFT_BINDINGS_MACHINE_SANDBOX_ITERATOR_H

#include "base/types.h"
#include "bindings/compat.h"

/* An iterator's first upvalues: the table, 0, and the number of keys. */
#define STEP_UPVALUES 3
/* From semantics 6 on, the registry has the sandbox's next under this key.
** Without it, an iterator ignores its arguments. */
#define SANDBOX_NEXT "raft.next"

/* The keys are 1, 2, 3, and so on. */
int sandbox_step_counted (lua_State *L);
/* The keys are the further upvalues. */
int sandbox_step_upvalues (lua_State *L);
/* One further upvalue is the list of the keys. */
int sandbox_step_list (lua_State *L);

/* The Lua function detach_iterator (value). If the value is one of these
** iterators, it forgets its table, and from then on does what next does. */
int sandbox_detach_iterator (lua_State *L);

/* Pushes the value of the key on top of the stack, or pops that key if it has
** been removed from the table. Returns whether it is still there. */
static inline bool sandbox_push_value (lua_State *L, int table) {
  lua_pushvalue (L, -1);
  if (!binding_raw_get (L, table)) {
    lua_pop (L, 2);
    return false;
  }
  return true;
}

#endif
