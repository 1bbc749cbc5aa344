/* SPDX-License-Identifier: MIT
**
** chunks.h - compiles each of luaraft's own Lua files once in a process, and
** caches the rewritten files of atomic machines.
**
** A simulation opens thousands of machines, and each loads the sandbox and the
** service library. The bytecode stays in memory: it is never stored or sent. */

#ifndef RAFT_BINDINGS_MACHINE_CHUNKS_H
#define RAFT_BINDINGS_MACHINE_CHUNKS_H

#include "base/types.h"
#include "bindings/compat.h"
#include "port/machine.h"

RAFT_HIDDEN_BEGIN

/* Makes require take luaraft's modules from the compiled files. Pushes the Lua
** function that does so: search (module, chunk name?) -> function. It keeps the
** present package.path, and returns nothing if the caller must search. */
void machine_push_searcher (lua_State *L);
/* The Lua function compiled (source, name, env) -> function. It returns nothing
** if the caller must compile the source itself, as after a syntax error. */
int machine_compiled (lua_State *L);
/* The Lua function rewritten (source, name, package_path, revision) -> the
** source for an atomic machine. It returns nothing if the caller must rewrite
** the source. */
int machine_rewritten (lua_State *L);
/* Performs MACHINE_PREFLIGHT with 'only_compiles': a thread puts the version's
** rewritten files into the cache. */
void machine_ahead_perform (struct machine_request *request,
                            const char *package_path);
/* Waits for that thread, which is quicker than beginning its file again. */
void machine_ahead_wait (const struct machine_request *request);

RAFT_HIDDEN_END

#endif
