/* SPDX-License-Identifier: MIT
**
** collector.c - postpones garbage collection while pages are shared. */

#include "bindings/machine/memory/collector.h"

#include "bindings/machine/state.h"

/* After a fork, garbage collection is postponed because it would cause a page
** fault on nearly every page. A Lua state below this size has too few pages for
** that to matter, so its collection is not postponed. */
#define OBSERVED_BYTES ((uint64_t)1024 * 1024)
#define PART_PAGES 256 /* this many page faults take about a millisecond */

static bool is_observed (const struct lua_machine *self) {
  return self->options.sandbox
         && self->bytes - self->compact.bytes >= OBSERVED_BYTES;
}

void machine_collector_observe (lua_State *L, struct lua_machine *self) {
  struct machine_collector *collector = &self->collector;
  if (collector->sentinel == NULL || self->bytes < collector->least) {
    collector->least = collector->most = self->bytes;
  } else if (self->bytes > collector->most) {
    collector->most = self->bytes;
  }
  if (collector->sentinel == NULL && is_observed (self)) {
    lua_newtable (L);
    collector->sentinel = lua_topointer (L, -1);
    lua_pop (L, 1);
  }
}

/* Returns the total memory use at which the garbage would be 'times' times the
** size of the live Lua objects. Compact maps are left out of that size, because
** Lua's collector does not see their memory. */
static uint64_t with_garbage (const struct lua_machine *self, unsigned times) {
  uint64_t least = self->collector.least, maps = self->compact.bytes;
  return least + times * (least > maps ? least - maps : 0);
}

/* Garbage collection is postponed only if the live data plus the allowed
** garbage fit into a quarter of the memory limit. Nearer to the limit, garbage
** could make a command fail, because Lua 5.1, LuaJIT and the string buffers of
** later versions do not collect garbage when an allocation fails. */
void machine_collector_hold (struct lua_machine *self) {
  uint64_t ceiling = with_garbage (self, 2);
  machine_heap_share (&self->heap);
  if (is_observed (self) && ceiling > self->bytes
      && ceiling > with_garbage (self, 1)
      && ceiling <= self->options.memory_bytes / 4) {
    self->collector.restart_at = ceiling;
    (void)lua_gc (self->L, LUA_GCSTOP, 0);
  }
}

bool machine_collector_unshare (struct lua_machine *self) {
  if (machine_heap_unshare (&self->heap, PART_PAGES)) {
    return true;
  }
  machine_collector_release (self);
  return false;
}

void machine_collector_release (struct lua_machine *self) {
  struct machine_collector *collector = &self->collector;
  uint64_t due = with_garbage (self, 1);
  if (collector->most >= due) {
    machine_collector_restart (collector, self->L);
  } else if (due < collector->restart_at) {
    collector->restart_at = due;
  }
}

/* The allocator must be able to restart the collector, because one command can
** make any amount of garbage. Restarting it from the allocator is safe on every
** supported Lua, where LUA_GCRESTART only sets the threshold of the next step
** and a flag. */
void machine_collector_restart (struct machine_collector *collector,
                                lua_State *L) {
  if (collector->restart_at != 0) {
    collector->restart_at = 0;
    (void)lua_gc (L, LUA_GCRESTART, 0);
  }
}

void machine_collect (lua_State *L, struct lua_machine *self) {
  machine_collector_restart (&self->collector, L);
  (void)lua_gc (L, LUA_GCCOLLECT, 0);
}
