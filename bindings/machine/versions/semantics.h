/* SPDX-License-Identifier: MIT
**
** semantics.h - opening a machine under the right semantics. */

#ifndef RAFT_BINDINGS_MACHINE_VERSIONS_SEMANTICS_H
#define RAFT_BINDINGS_MACHINE_VERSIONS_SEMANTICS_H

#include "bindings/machine/internal.h"

/* Performs MACHINE_OPEN for the state that will apply commands. Returns the
** state of the offer (port/machine.h), which the caller frees, or NULL. */
struct lua_machine *machine_open_running (struct lua_machine *state,
                                          struct machine_request *request);

#endif
