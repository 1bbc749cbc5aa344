/* SPDX-License-Identifier: MIT
**
** versions.h - gives other parts the running Lua state of a struct machine,
** which has two during an upgrade (versions.c). */

#ifndef RAFT_BINDINGS_MACHINE_VERSIONS_VERSIONS_H
#define RAFT_BINDINGS_MACHINE_VERSIONS_VERSIONS_H

#include "bindings/machine/internal.h"

/* Returns the lua_machine that applies commands now, not the one that an
** upgrade is preparing. 'machine' must come from binding_machine_new. */
struct lua_machine *machine_running (const struct machine *machine);

#endif
