/* SPDX-License-Identifier: MIT
**
** precompile.h - rewrites the code of an upgrade before commands must wait.
**
** The files of an atomic machine are rewritten when they are loaded
** (lua/raft/machine/atomic/rewrite.lua), which is slow for a large program, and
** commands wait while an upgrade loads its code. So a thread does the rewriting
** beforehand, and the upgrade finds the results in the cache of chunks.h. */

#ifndef RAFT_BINDINGS_MACHINE_VERSIONS_PRECOMPILE_H
#define RAFT_BINDINGS_MACHINE_VERSIONS_PRECOMPILE_H

#include "port/machine.h"

/* Performs MACHINE_PREFLIGHT with 'only_compiles': a thread puts the version's
** rewritten files into the cache of chunks.c. */
void machine_precompile_perform (struct machine_request *request,
                                 const char *package_path);
/* Waits for that thread, which is quicker than beginning its file again. */
void machine_precompile_wait (const struct machine_request *request);

#endif
