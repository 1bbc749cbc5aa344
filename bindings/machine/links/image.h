/* SPDX-License-Identifier: MIT
**
** image.h - decodes a snapshot for restore() or migrate(). These functions run
** in a protected call and may raise errors. */

#ifndef RAFT_BINDINGS_MACHINE_LINKS_IMAGE_H
#define RAFT_BINDINGS_MACHINE_LINKS_IMAGE_H

#include "bindings/machine/inside.h"

/* Pushes the snapshot in self->image in the form that restore() takes, which is
** either a decoded value or an iterator over the snapshot's bytes. */
void machine_push_image (lua_State *L, struct lua_machine *self);
/* Decodes the snapshot in self->image and pushes it as the argument of
** restore(). The encoding does not say which tables were compact maps. So this
** function calls snapshot() on the machine's new, empty instance, and uses the
** result as a pattern. Where the pattern has a compact map, the table at the
** same path is decoded as one. */
void machine_compact_push_image (lua_State *L, struct lua_machine *self);
/* Passes the snapshot in job->self->image to the machine's restore(). */
void machine_body_restore (lua_State *L, struct machine_job *job);
/* Checks the snapshot on top of the stack, which was taken after migrate().
** Raises an error if it has a plain table where new() creates a compact map. A
** restore would turn that table into a compact map, which behaves differently,
** so members that restart would diverge from those that ran migrate(). */
void machine_compact_check_migrated (lua_State *L, struct lua_machine *self);

#endif
