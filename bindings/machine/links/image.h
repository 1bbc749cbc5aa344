/* SPDX-License-Identifier: MIT
**
** image.h - decodes an "image", the bytes of a snapshot, into the argument of
** restore() or migrate(). These functions run in a protected call and may raise
** errors. */

#ifndef RAFT_BINDINGS_MACHINE_LINKS_IMAGE_H
#define RAFT_BINDINGS_MACHINE_LINKS_IMAGE_H

#include "bindings/machine/internal.h"

/* Pushes the snapshot in self->image as the argument of restore() or migrate():
** a decoded value, an iterator over the snapshot's bytes, or nil for an empty
** image. machine_image_end must follow that call.
**
** The encoding of a tree does not say which tables were compact maps. So with
** 'keeps_maps' this function calls snapshot() on the machine's new, empty
** instance, and uses the result as a pattern. Where the pattern has a compact
** map, the table at the same path is decoded as one. */
void machine_image_begin (lua_State *L, struct lua_machine *self,
                          bool keeps_maps);
void machine_image_end (lua_State *L, struct lua_machine *self);
/* Passes the snapshot in job->self->image to the machine's restore(). */
void machine_body_restore (lua_State *L, struct machine_job *job);
/* Checks the snapshot on top of the stack, which was taken after migrate().
** Raises an error if it has a plain table where new() creates a compact map. A
** restore would turn that table into a compact map, which behaves differently,
** so members that restart would diverge from those that ran migrate(). */
void machine_compact_check_migrated (lua_State *L, struct lua_machine *self);

#endif
