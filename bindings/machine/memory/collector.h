/* SPDX-License-Identifier: MIT
**
** collector.h - makes Lua collect garbage in short steps, and postpones that
** work while pages are shared with a forked child.
**
** Lua's collector marks all keys and values of a table in one step, writing to
** each object. Right after a fork, these writes would make the kernel copy
** nearly every page in one long pause. So this module stops the collector, and
** meanwhile writes to the shared pages a few at a time, which makes the kernel
** copy them. The machine's code cannot interfere, because only sandboxed
** machines are forked, and the sandbox gives no access to the collector.
**
** A restarted collector begins a cycle at once. To avoid an extra cycle for
** each snapshot, this module does not restart the collector before Lua would
** have begun a cycle anyway. The C API does not say when a cycle is due. This
** module assumes that it is due when memory use has doubled since the last
** cycle (Lua 5.4 manual, 2.5.1). */

#ifndef RAFT_BINDINGS_MACHINE_MEMORY_COLLECTOR_H
#define RAFT_BINDINGS_MACHINE_MEMORY_COLLECTOR_H

#include "base/types.h"
#include "bindings/compat.h"

struct lua_machine;

/* A zeroed struct describes a collector that runs as usual. */
struct machine_collector {
  /* The address of an unreachable table that serves to detect collection
  ** cycles. When Lua frees that table, a cycle has reached its sweep phase, and
  ** machine_collector_on_resize sets this field to NULL. */
  const void *sentinel;
  uint64_t least; /* lowest memory use since the last sweep began, in bytes */
  uint64_t most;  /* highest memory use since 'least' was last set */
  /* The memory use at which the collector restarts; 0: it is not stopped. */
  uint64_t restart_at;
  /* While the collector is stopped, machine_collector_observe writes to shared
  ** pages, so that the kernel copies them. The function writes in proportion to
  ** the memory that commands allocate. This is the memory use at its last
  ** write. */
  uint64_t paced_bytes;
};

/* Sets the size of the collector's steps in a new Lua state, whose libraries
** are open, and makes its debug.setupvalue as safe as machine_set_upvalue. */
void machine_collector_configure (lua_State *L, bool is_sandboxed);
/* Use this in place of lua_setupvalue, which on Lua 5.1 can hide the value from
** the collector. 'function' is a positive index. May raise a memory error. */
void machine_set_upvalue (lua_State *L, int function, int number);
/* Samples the memory use, from which the time of the next collection cycle is
** estimated. While the collector is stopped, also makes the kernel copy some
** shared pages, at a rate that leaves none shared when the collector restarts.
** Called at the start of each protected call. May raise a memory error. */
void machine_collector_observe (lua_State *L, struct lua_machine *self);
/* Call this function in the parent after a fork. It stops the collector, unless
** the Lua state is small, unsandboxed or near its memory limit. The collector
** restarts by itself once the garbage is twice the live data, or earlier if the
** memory limit requires it. */
void machine_collector_hold (struct lua_machine *self);
/* Writes to a few heap pages after a fork, so that their copy-on-write faults
** happen now and not during garbage collection. Returns true if this function
** should be called again. After the last page, calls
** machine_collector_release. */
bool machine_collector_unshare (struct lua_machine *self);
/* Lets a stopped collector restart as soon as its next cycle is due. */
void machine_collector_release (struct lua_machine *self);
/* Restarts the collector now, if it is stopped. */
void machine_collector_restart (struct machine_collector *collector,
                                lua_State *L);
/* Restarts the collector if it is stopped, and runs a full cycle. Use this
** function instead of plain LUA_GCCOLLECT, during which the allocator might try
** to restart the collector from within a finalizer. Lua ignores such a request,
** so the collector would stay stopped. */
void machine_collect (lua_State *L, struct lua_machine *self);

/* The allocator calls this function after it has resized or freed 'block',
** which is NULL for a new block. 'bytes' is the memory use after that. */
static inline void machine_collector_on_resize (
  struct machine_collector *collector, lua_State *L, const void *block,
  uint64_t bytes) {
  if (block == collector->sentinel && block != NULL) {
    collector->sentinel = NULL;
  }
  if (collector->restart_at != 0 && bytes >= collector->restart_at) {
    machine_collector_restart (collector, L);
  }
}

#endif
