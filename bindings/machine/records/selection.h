/* SPDX-License-Identifier: MIT
**
** selection.h - counts and pages of raft.records, from semantics 7 on.
** lua/raft/records/selection.lua describes these primitives. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_SELECTION_H
#define RAFT_BINDINGS_MACHINE_RECORDS_SELECTION_H

#include "base/types.h"
#include "bindings/compat.h"

struct lua_machine;

/* Gives the table on top the functions 'count_range' and 'read_page'. */
void machine_selection_add (lua_State *L, struct lua_machine *self);

#endif
