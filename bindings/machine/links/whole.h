/* SPDX-License-Identifier: MIT
**
** whole.h - saves and restores any state of a machine that has rollback, from
** semantics 9 on.
**
** An image can hold shared tables (links.h), but not cycles, functions, tables
** as keys, or the variables of the machine's files. So
** lua/raft/machine/links/whole.lua converts a state that has any of these into
** a flat list of nodes, which an image can hold, and back.
**
** These functions run in a protected call, and may raise errors. They need a
** machine whose links.is_whole is set. */

#ifndef RAFT_BINDINGS_MACHINE_LINKS_WHOLE_H
#define RAFT_BINDINGS_MACHINE_LINKS_WHOLE_H

#include "bindings/machine/links/traverse.h"

/* Like machine_links_traverse, for the table that snapshot() has returned. If
** that is no tree, or variables have changed, it traverses nodes instead. */
int machine_whole_traverse (lua_State *L, struct lua_machine *self,
                            struct links_traversal *traversal, bool is_upgrade);
/* Replaces the table on top of the stack by a tree that shows it. */
void machine_whole_outline (lua_State *L, struct lua_machine *self);

/* Begins an upgrade to 'code', in the old version. Raises an error if a changed
** variable lacks a choice. Returns whether the upgrade carries a variable. */
bool machine_whole_choose (lua_State *L, struct lua_machine *self,
                           struct wire_view code);
/* Pushes what the new version needs beside the image, for begin_upgrade. */
void machine_whole_hand_over (lua_State *L, struct lua_machine *self);

/* Pops a pattern (image.c) and a decoded image below it. Pushes the argument of
** restore() or migrate(), after which machine_whole_end_restore must follow. */
void machine_whole_begin_restore (lua_State *L, struct lua_machine *self);
void machine_whole_end_restore (lua_State *L, struct lua_machine *self);

#endif
