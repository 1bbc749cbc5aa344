/* SPDX-License-Identifier: MIT
**
** machine.h - state machines in Lua, behind the interface port/machine.h.
**
** Each machine has its own lua_State with its own allocator, from MACHINE_OPEN
** until MACHINE_CLOSE. lua/raft/machine.lua loads the code, and
** lua/raft/machine/sandbox.lua restricts it.
**
** An error that the machine raises is a result of the command. Errors that may
** differ between members (lack of memory, stack overflow, too many
** instructions) halt the machine: every later request then fails with the same
** status.
**
** A machine may be used by one thread at a time. perform() never raises a Lua
** error. The Lua version is that of the program that loaded this module. */

#ifndef RAFT_BINDINGS_MACHINE_MACHINE_H
#define RAFT_BINDINGS_MACHINE_MACHINE_H

#include "base/error.h"
#include "bindings/compat.h"
#include "port/machine.h"

/* 1 GiB: enough for a large state, but limits a runaway command */
#define BINDING_MACHINE_MEMORY ((size_t)1024 * 1024 * 1024)

struct binding_machine_options {
  /* a module name, or the path of a Lua file; NULL: only versions can run */
  const char *machine;
  const char *package_path;   /* package.path for luaraft and other modules */
  const char *package_cpath;
  const uint8_t *options;     /* an encoded value, passed to new() */
  size_t options_size;        /* 0: nil */
  bool sandbox;
  uint64_t memory_bytes;      /* 0: BINDING_MACHINE_MEMORY */
  uint64_t instructions;      /* limit per request; 0: no limit */
  /* the code is not a machine, but generates commands for one: apply() returns
  ** the next command (lua/raft/lint.lua) */
  bool commands;
  /* without the sandbox: if not 0, the seed for everything that may differ
  ** between two members (machine/nondeterminism.lua); below 2^53 */
  uint64_t unsteady;
  /* The file may have to apply a log without a version, so it gets the first
  ** raft.kv and the first semantics. Otherwise it gets the newest raft.kv. */
  bool unversioned;
  uint64_t semantics; /* semantics that the file gets; 0: the newest */
  uint64_t repairs;   /* the file runs in place of this version; 0: none */
  bool describes;     /* OPEN loads the file, but does not call new() */
};

RAFT_HIDDEN_BEGIN

/* Makes a machine with a copy of the options. Its code is loaded by
** MACHINE_OPEN. Returns RAFT_OK or RAFT_ENOMEM. */
int binding_machine_new (struct machine **machine,
                         const struct binding_machine_options *options);

/* Like binding_machine_new, with options from the table at 'index' { machine =
** "kv", options = …, sandbox = true, memory = 2^30, instructions = 0 } and the
** package.path of 'L'. Raises an error for an invalid option. Returns RAFT_OK
** or RAFT_ENOMEM. */
int binding_machine_from_lua (lua_State *L, int index,
                              struct machine **machine);

/* Makes another machine with the same options, except 'unsteady'. Returns
** RAFT_OK or RAFT_ENOMEM. */
int binding_machine_copy (const struct machine *machine, uint64_t unsteady,
                          struct machine **again);

/* The number of bytes that the machine's state uses now, and the largest so
** far. */
void binding_machine_memory (const struct machine *machine, uint64_t *bytes,
                             uint64_t *peak);

/* The largest number of instructions of a call since the last query, in steps
** of 1000; 0 when the machine has no limit for instructions. */
uint64_t binding_machine_instructions (struct machine *machine);

/* Points to the machine's state, which is NULL while the machine is not
** open. */
lua_State *const *binding_machine_state (const struct machine *machine);

/* Adds machine_open and machine_null to the table on top of the stack
** (handle.c). */
void binding_machine_handle_open (lua_State *L);

/* Makes a machine in C that answers nil to everything, for benchmarks. Its
** digest depends on all applied commands. Returns RAFT_OK or RAFT_ENOMEM. */
int machine_null_new (struct machine **machine);

RAFT_HIDDEN_END

#endif
