/* SPDX-License-Identifier: MIT
**
** ranks.h - orders the keys of a table that are objects (tables, functions and
** userdata), in an atomic machine from semantics 10 on.
**
** pairs must visit keys in the same order on every member, but an object has
** only its address to be sorted by, and that differs. So objects are visited in
** the order in which they became keys of the table.
**
** Such a key gets the next number of a counter, its "rank", whenever it enters
** a table. A snapshot keeps only the order (lua/raft/machine/links/ranks.lua),
** so the numbers differ between members, and so does whether a key that has
** left a table still has one.
**
** Nothing here takes steps. Stack indexes must be positive. */

#ifndef RAFT_BINDINGS_MACHINE_CALL_RANKS_H
#define RAFT_BINDINGS_MACHINE_CALL_RANKS_H

#include "base/types.h"
#include "bindings/compat.h"

struct lua_machine;

struct machine_ranks {
  bool is_on;
  /* The outermost transaction, or the time after it, that the notes are
  ** about. */
  uint64_t period;
  int replaced; /* values in the list of the ranks that a rollback restores */
  uint64_t boxes; /* that are still keys of unfinished constructors */
};

static inline bool machine_is_object (lua_State *L, int index) {
  int type = lua_type (L, index);
  return type >= LUA_TTABLE || type == LUA_TLIGHTUSERDATA;
}

/* Call this before the machine's files are loaded. */
void machine_ranks_start (lua_State *L, struct machine_ranks *self);

/* Precedes 'table[key] = value' and its record in the undo log, if the key is
** an object. */
void machine_ranks_note_field (lua_State *L, struct lua_machine *machine,
                               int table, int key);
/* Follows a rollback to the undo log's present size. */
void machine_ranks_undo (lua_State *L, struct lua_machine *machine);

/* A finished table does not show the order of its constructor. So each key that
** is an object is first replaced by a "box", which holds it and its rank. This
** function does that with the value on top of the stack. */
void machine_ranks_box (lua_State *L, struct machine_ranks *self);
/* Gives a constructor's table its real keys. */
void machine_ranks_unbox (lua_State *L, struct machine_ranks *self, int table);

/* Returns the rank of a key that the table has, or that the current transaction
** has removed from it. Otherwise returns 0, as it does for a key that a
** snapshot of semantics 9 has only counted. Allocates nothing. */
uint64_t machine_ranks_get (lua_State *L, const struct lua_machine *machine,
                            int table, int key);

#endif
