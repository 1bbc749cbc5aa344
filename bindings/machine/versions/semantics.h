/* SPDX-License-Identifier: MIT
**
** semantics.h - opens a machine under the right semantics.
**
** The "semantics" is the number of the sandbox's behaviour. A version in the
** log records it, but a local file that runs without a version does not, and
** must still replay old commands with their old results. So it runs under the
** oldest semantics with which it loads. A new cluster should get the newest
** instead, so the file is also loaded with those, as the "offer" for its first
** version. */

#ifndef RAFT_BINDINGS_MACHINE_VERSIONS_SEMANTICS_H
#define RAFT_BINDINGS_MACHINE_VERSIONS_SEMANTICS_H

#include "bindings/machine/internal.h"

/* Performs MACHINE_OPEN for the state that will apply commands. Returns the
** state of the offer (port/machine.h), which the caller frees, or NULL. */
struct lua_machine *machine_open_running (struct lua_machine *state,
                                          struct machine_request *request);

#endif
