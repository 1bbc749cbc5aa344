/* SPDX-License-Identifier: MIT
**
** collector.c - keeps the pauses of garbage collection short. */

#include "bindings/machine/memory/collector.h"

#include "bindings/machine/internal.h"
#include "bindings/machine/memory/heap.h"

/* After a fork, garbage collection is postponed because it would cause a page
** fault on nearly every page. A Lua state below this size has too few pages for
** that to matter, so its collection is not postponed. */
#define OBSERVED_BYTES ((uint64_t)1024 * 1024)
#define PART_PAGES 256 /* this many page faults take about a millisecond */
/* The collector is postponed only if the memory limit leaves room for extra
** garbage of the size of the live data divided by this number. With less room,
** the estimate of when a cycle is due is too rough to wait for. */
#define LEAST_EXTRA_DIVISOR 8
/* Lua 5.4 marks or sweeps this many objects for every 16 bytes that it
** allocates (incstep in lgc.c). With the default of 100, one batch of commands
** can sweep a million objects. With 4, a cycle advances about as fast as in
** Lua 5.3. A finalizer counts as 50 objects, so at this pace the collector
** would fall behind a machine that has finalizers. The sandbox forbids them. */
#define STEP_MULTIPLIER 4
/* By default, Lua 5.3 marks only as many bytes as it allocates. A cycle then
** never ends if each command is marked, as when an upvalue holds it. */
#define STEP_PERCENT 300
/* This file expects a cycle to begin when the memory use has doubled. Lua 5.5
** would wait until 250 percent. */
#define PAUSE_PERCENT 200

#if LUA_VERSION_NUM == 501 && !defined LUA_JITLIBNAME

/* Lua 5.1 checks the colour of the function, and not that of the upvalue, when
** lua_setupvalue stores a value. If the collector has already marked that
** upvalue through another function, it never marks the value, and frees it. So
** the value is also stored in a table with weak keys, under a key that nothing
** refers to. The running cycle marks the value there, and removes the entry. */
#define ANCHORS "raft.anchors"

static void anchor_top (lua_State *L) {
  luaL_checkstack (L, 3, "anchor");
  lua_getfield (L, LUA_REGISTRYINDEX, ANCHORS);
  lua_newtable (L);
  lua_pushvalue (L, -3);
  lua_rawset (L, -3);
  lua_pop (L, 1);
}

/* A full cycle marks everything anew, so it needs no anchors. */
static void drop_anchors (lua_State *L) {
  lua_getfield (L, LUA_REGISTRYINDEX, ANCHORS);
  for (lua_pushnil (L); lua_next (L, -2) != 0;) {
    lua_pushvalue (L, -2);
    lua_pushnil (L);
    lua_rawset (L, -5);
    lua_pop (L, 1);
  }
  lua_pop (L, 1);
}

/* debug.setupvalue (fn, number, value), which is the upvalue of this one. */
static int anchor_and_set (lua_State *L) {
  lua_settop (L, 3);
  anchor_top (L);
  return lua_tocfunction (L, lua_upvalueindex (1)) (L);
}

static void open_anchors (lua_State *L) {
  lua_newtable (L);
  lua_newtable (L);
  lua_pushliteral (L, "k");
  lua_setfield (L, -2, "__mode");
  lua_setmetatable (L, -2);
  lua_setfield (L, LUA_REGISTRYINDEX, ANCHORS);
  lua_getglobal (L, "debug");
  lua_getfield (L, -1, "setupvalue");
  lua_pushcclosure (L, anchor_and_set, 1);
  lua_setfield (L, -2, "setupvalue");
  lua_pop (L, 1);
}

#else
#define anchor_top(L) ((void)0)
#define drop_anchors(L) ((void)0)
#define open_anchors(L) ((void)0)
#endif

void machine_set_upvalue (lua_State *L, int function, int number) {
  if (lua_type (L, -1) >= LUA_TSTRING) {
    anchor_top (L);
  }
  (void)lua_setupvalue (L, function, number);
}

void machine_collector_configure (lua_State *L, bool is_sandboxed) {
  open_anchors (L);
#if LUA_VERSION_NUM == 504
  if (is_sandboxed) {
    (void)lua_gc (L, LUA_GCINC, 0, STEP_MULTIPLIER, 0); /* 0: unchanged */
  }
#elif LUA_VERSION_NUM == 503
  (void)is_sandboxed;
  (void)lua_gc (L, LUA_GCSETSTEPMUL, STEP_PERCENT);
#elif LUA_VERSION_NUM >= 505
  (void)is_sandboxed;
  (void)lua_gc (L, LUA_GCPARAM, LUA_GCPPAUSE, PAUSE_PERCENT);
#else
  (void)L;
  (void)is_sandboxed;
#endif
}

static bool is_observed (const struct lua_machine *self) {
  return self->options.sandbox
         && self->bytes - self->compact.bytes >= OBSERVED_BYTES;
}

/* Spreads the copying of copy-on-write pages over the time until the collector
** restarts, which it does at the memory use 'restart_at'. For example, if the
** memory use has grown by a tenth of the distance to 'restart_at' since the
** last copying, a tenth of the remaining pages is copied. */
static void keep_pace (struct lua_machine *self) {
  struct machine_collector *collector = &self->collector;
  uint64_t from = collector->paced_bytes;
  if (self->heap.shared_pages > 0 && from < self->bytes
      && self->bytes < collector->restart_at) {
    double share = (double)(self->bytes - from)
                   / (double)(collector->restart_at - from);
    collector->paced_bytes = self->bytes;
    (void)machine_heap_unshare (
      &self->heap, 1 + (size_t)(share * (double)self->heap.shared_pages));
  }
}

void machine_collector_observe (lua_State *L, struct lua_machine *self) {
  struct machine_collector *collector = &self->collector;
  keep_pace (self);
#if LUA_VERSION_NUM >= 505
  /* Lua 5.5 runs a step after it has built a long string, and then stops the
  ** collector again, even if the allocator has restarted it in that step. */
  if (self->options.sandbox && collector->restart_at == 0
      && !lua_gc (L, LUA_GCISRUNNING)) {
    (void)lua_gc (L, LUA_GCRESTART);
  }
#endif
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

/* Returns how much garbage may pile up beyond 'start', the memory use at which
** the next cycle would begin. The result is a quarter of the memory that would
** be free at the peak of that cycle, so the machine normally stays within its
** limit. That peak is estimated for Lua 5.3, where memory use grows by the size
** of the live data during a cycle. */
static uint64_t extra_garbage (const struct lua_machine *self, uint64_t start) {
  uint64_t limit = self->options.memory_bytes, most = with_garbage (self, 2);
  uint64_t peak = start + (most - with_garbage (self, 1));
  if (start >= most || peak >= limit) {
    return 0;
  }
  return (limit - peak) / 4 < most - start ? (limit - peak) / 4 : most - start;
}

void machine_collector_hold (struct lua_machine *self) {
  struct machine_collector *collector = &self->collector;
  uint64_t due = with_garbage (self, 1);
  uint64_t start = due > self->bytes ? due : self->bytes;
  uint64_t extra = extra_garbage (self, start);
  machine_heap_share (&self->heap);
  collector->paced_bytes = self->bytes;
  if (is_observed (self)
      && extra > (due - collector->least) / LEAST_EXTRA_DIVISOR) {
    collector->restart_at = start + extra;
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
** make any amount of garbage. Restarting the collector from the allocator is
** safe on every supported Lua, where LUA_GCRESTART only sets the threshold of
** the next step and a flag. */
void machine_collector_restart (struct machine_collector *collector,
                                lua_State *L) {
  if (collector->restart_at != 0) {
    collector->restart_at = 0;
    (void)lua_gc (L, LUA_GCRESTART, 0);
  }
}

void machine_collect (lua_State *L, struct lua_machine *self) {
  machine_collector_restart (&self->collector, L);
  drop_anchors (L);
  (void)lua_gc (L, LUA_GCCOLLECT, 0);
}
