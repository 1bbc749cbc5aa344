/* SPDX-License-Identifier: MIT
**
** metatables.h - finds metatable fields that the sandbox forbids, such as __gc
** and __mode, whose effects depend on when a member collects garbage.
** metatables.c says when it searches. */

#ifndef RAFT_BINDINGS_MACHINE_METATABLES_H
#define RAFT_BINDINGS_MACHINE_METATABLES_H

#include "bindings/machine/internal.h"

/* The number of fields that the sandbox forbids in a metatable. */
#define MACHINE_REFUSED_COUNT 3
#define MACHINE_REFUSED_MODE 2 /* the place of __mode among them, from 0 */

/* Pushes the names of the MACHINE_REFUSED_COUNT forbidden metatable fields. */
void machine_push_refused (lua_State *L);
/* Notes that the machine's code has the metatable at the stack index 'at'. */
void machine_touch_metatable (lua_State *L, struct lua_machine *self, int at);
/* Raises an error if a metatable has a field that the sandbox forbids (__gc,
** __mode or __close), and removes the field. If the machine has very many
** metatables, some calls skip the search to save time. 'names' is the stack
** index of the first name pushed by machine_push_refused. */
void machine_check_metatables (lua_State *L, struct lua_machine *self,
                               int names);
/* Calls machine_push_refused and machine_check_metatables. To be run through
** machine_protected_call. */
void machine_body_check_metatables (lua_State *L, struct machine_job *job);

#endif
