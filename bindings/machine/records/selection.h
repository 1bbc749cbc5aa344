/* SPDX-License-Identifier: MIT
**
** selection.h - counts and pages of raft.records, from semantics 7 on.
**
** The records that a query selects are a range of keys in a compact map
** (index.h), so these primitives can count and list them in the map's tree
** (compact/range.h). lua/raft/records/selection.lua describes them. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_SELECTION_H
#define RAFT_BINDINGS_MACHINE_RECORDS_SELECTION_H

#include "base/types.h"
#include "bindings/compat.h"

struct lua_machine;

/* Gives the table on top the functions 'count_range' and 'read_page'. */
void machine_selection_add (lua_State *L, struct lua_machine *self);

#endif
