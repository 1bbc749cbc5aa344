/* SPDX-License-Identifier: MIT
**
** freeze.h - captures the state of a Lua machine at one log index, while the
** machine continues to apply commands.
**
** On Linux, a member forks a child process to write the snapshot of a sandboxed
** machine, if the state is large or a restore must be tested (freeze.c), and if
** the host has enough free memory. Otherwise the member does the work itself,
** in small steps. If the machine's snapshot() returns a value, the value is
** copied at once and the copy is encoded step by step. If snapshot() returns a
** function, the calls of that function are spread over the steps.
**
** Compact maps (compact/map.h) are copy-on-write and never copied, so their
** size is ignored when deciding whether a state is large. */

#ifndef RAFT_BINDINGS_MACHINE_FREEZE_FREEZE_H
#define RAFT_BINDINGS_MACHINE_FREEZE_FREEZE_H

#include "bindings/machine/internal.h"

/* These functions perform the requests MACHINE_SNAPSHOT, which starts a
** snapshot, and MACHINE_PULL, which returns its next piece (freeze.c). */
void machine_freeze (struct lua_machine *self, struct machine_request *request);
void machine_frozen_pull (struct lua_machine *self,
                          struct machine_request *request);
/* Frees self->frozen. Does not use Lua. */
void machine_frozen_free (struct lua_machine *self);

/* Performs the request MACHINE_DIGEST, which stores a hash of the machine's
** state in request->hash (view.c). */
void machine_view (struct lua_machine *self, struct machine_request *request);

/* Frees the snapshot that is being taken or restored. Does not use Lua. */
void machine_snapshot_free (struct lua_machine *self);
/* Releases the snapshot that is being taken or restored. */
void machine_snapshot_drop (struct lua_machine *self);
/* Sets the request's status and message from 'status', the result of a
** protected call, and drops the snapshot after an error. */
void machine_snapshot_status (struct lua_machine *self,
                              struct machine_request *request, int status);

#endif
