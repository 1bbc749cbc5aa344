/* SPDX-License-Identifier: MIT
**
** normalise.h - computes 'restored_hash' (port/state.h) for a snapshot that
** was taken without a child process. */

#ifndef RAFT_BINDINGS_MACHINE_FREEZE_NORMALISE_H
#define RAFT_BINDINGS_MACHINE_FREEZE_NORMALISE_H

#include "bindings/machine/state.h"

RAFT_HIDDEN_BEGIN

/* To be called after 'running' has performed 'request'. *trial is the Lua state
** into which the snapshot is restored. It is NULL between snapshots, and the
** caller frees it with the machine. */
void machine_normalise (struct lua_machine **trial, struct lua_machine *running,
                        struct machine_request *request);

RAFT_HIDDEN_END

#endif
