/* SPDX-License-Identifier: MIT
**
** prune.h - lets Lua collect what the journal holds and no rollback needs.
**
** Members prune at different moments, so no machine may notice it. The journal
** keeps its size. A rollback sets and clears the same keys in the same order,
** on which the length of a table with holes depends. */

#ifndef RAFT_BINDINGS_MACHINE_CALL_PRUNE_H
#define RAFT_BINDINGS_MACHINE_CALL_PRUNE_H

#include "bindings/machine/call/journal.h"

/* Prunes the records of the innermost unit, and sets 'moved'. */
void machine_prune_journal (lua_State *L, struct machine_journal *journal);
/* Pushes the record that follows the first 'size' values of a pruned journal.
** It begins with nil if there is nothing to roll back. */
void machine_prune_push (lua_State *L, const struct machine_journal *journal,
                         int size);

#endif
