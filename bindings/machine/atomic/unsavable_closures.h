/* SPDX-License-Identifier: MIT
**
** unsavable_closures.h - from semantics 9 on, finds a handler that keeps an
** "unsavable closure": a function without a name
** (lua/raft/machine/links/definitions.lua), or a coroutine. A snapshot stores
** all else.
**
** A table is "young" if it was made since the entry began, and since the latest
** search. A handler keeps an unsavable closure if an older table, or a variable
** of a file, reaches one through young tables. No older table is searched, so
** the work is in proportion to that of the handler, and all members come to one
** verdict. */

#ifndef RAFT_BINDINGS_MACHINE_ATOMIC_UNSAVABLE_CLOSURES_H
#define RAFT_BINDINGS_MACHINE_ATOMIC_UNSAVABLE_CLOSURES_H

#include "base/types.h"
#include "bindings/compat.h"

struct lua_machine;

/* Searches what the outermost transaction has written. */
bool machine_unsavable_closures_are_kept (lua_State *L,
                                          struct lua_machine *machine);

#endif
