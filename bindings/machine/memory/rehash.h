/* SPDX-License-Identifier: MIT
**
** rehash.h - makes the tables of a full state give back their empty slots.
**
** Lua shrinks a table only when a new key finds no free slot, which never
** happens in a state that must not grow. So this module counts the fields that
** come and go in marked entries (call/growth.h), and makes Lua resize a table
** whose count has reached the number of its remaining fields.
**
** Rule: use this only from semantics 10 on, where no machine can tell how its
**       tables are laid out. */

#ifndef RAFT_BINDINGS_MACHINE_MEMORY_REHASH_H
#define RAFT_BINDINGS_MACHINE_MEMORY_REHASH_H

#include "base/types.h"
#include "bindings/compat.h"

struct lua_machine;

struct machine_rehash {
  bool has_counts; /* in the registry */
};

/* Notes that the table at a positive stack index has lost a field, or has
** gained one that a rollback may remove. */
void machine_rehash_note (lua_State *L, struct lua_machine *self, int table);
/* Shrinks the tables that are due. Call it between entries, when no traversal
** is in progress. Forgets all counts unless the state 'is_full'. */
void machine_rehash_due_tables (lua_State *L, struct lua_machine *self,
                                bool is_full);

#endif
