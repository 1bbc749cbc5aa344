/* SPDX-License-Identifier: MIT
**
** normalise.h - computes 'restored_hash' (port/state.h) for a snapshot that was
** taken without a child process.
**
** A machine may save equal states as different bytes. So the snapshot is
** restored as a test and saved again. 'restored_hash' is the hash of the
** result, and members compare that hash. */

#ifndef RAFT_BINDINGS_MACHINE_VERSIONS_NORMALISE_H
#define RAFT_BINDINGS_MACHINE_VERSIONS_NORMALISE_H

#include "bindings/machine/internal.h"

/* Call this function after each request that the machine 'running' has
** performed. If a snapshot request has must_normalise set, the function
** restores the snapshot's pieces into a second Lua state, *trial, and sets
** 'restored_hash' in the last MACHINE_PULL. *trial is NULL between snapshots.
** The caller must free *trial together with 'running'. */
void machine_normalise (struct lua_machine **trial, struct lua_machine *running,
                        struct machine_request *request);

#endif
