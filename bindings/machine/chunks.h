/* SPDX-License-Identifier: MIT
**
** chunks.h - compiles each of luaraft's own Lua files once in a process, and
** caches the rewritten files of atomic machines.
**
** A simulation opens thousands of machines, and each loads the sandbox and the
** service library. The bytecode stays in memory: it is never stored or sent.
** LuaJIT compiles the files for each machine, because its bytecode loses the
** layout of tables. */

#ifndef RAFT_BINDINGS_MACHINE_CHUNKS_H
#define RAFT_BINDINGS_MACHINE_CHUNKS_H

#include "base/types.h"
#include "bindings/compat.h"
#include "wire/value.h"

/* Makes require take luaraft's modules from the compiled files. Pushes the Lua
** function that does so: search (module, chunk name?) -> function. It keeps the
** present package.path, and returns nothing if the caller must search. */
void machine_push_searcher (lua_State *L);
/* The Lua function compiled (source, name, env) -> function. It returns nothing
** if the caller must compile the source itself, as after a syntax error. */
int machine_compiled (lua_State *L);
/* The Lua function rewritten (source, name, package_path, semantics) -> the
** source for an atomic machine. It returns nothing if the caller must rewrite
** the source. */
int machine_rewritten (lua_State *L);
/* Makes a later call of that function quick. Any thread may call this. */
void machine_cache_rewritten (struct wire_view text, const char *package_path,
                              uint64_t semantics);

#endif
