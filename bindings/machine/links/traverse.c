/* SPDX-License-Identifier: MIT
**
** traverse.c - runs encode/copy.c with the settings of a machine, and calls Lua
** code without the machine's limits. */

#include "bindings/machine/links/traverse.h"

#include "bindings/machine/call/call.h"
#include "bindings/machine/common/registry.h"
#include "bindings/machine/internal.h"
#include "bindings/machine/memory/collector.h"

/* A call that leaves less than this share of the limit as garbage is not worth
** the pause of a collection. */
#define GARBAGE_SHARE 256

int machine_links_traverse (lua_State *L, struct lua_machine *self,
                            const struct links_traversal *traversal) {
  struct copy_rules rules = {
    .heap = &self->heap, .keeps_floats = self->links.keeps_floats,
    .repeats_max = (double)self->options.memory_bytes,
    .may_borrow = traversal->may_borrow, .is_graph = traversal->is_graph,
    .is_packed = traversal->is_packed, .refused = traversal->refused,
  };
  int top = lua_gettop (L), status;
  luaL_checkstack (L, 4, "links");
  if (self->links.has_names) {
    lua_getfield (L, LUA_REGISTRYINDEX, LINKS_KEY);
    lua_getfield (L, top + 1, "class_names");
    lua_getfield (L, top + 1, "constant_names");
    rules.names = top + 2;
  }
  lua_pushvalue (L, top);
  if (traversal->out != NULL) {
    status = machine_copy_value (L, &rules, traversal->out, traversal->detail);
  } else {
    status
      = machine_survey_value (L, &rules, traversal->survey, traversal->detail);
  }
  lua_settop (L, top);
  return status;
}

void machine_links_push_method (lua_State *L, const char *name) {
  lua_getfield (L, LUA_REGISTRYINDEX, LINKS_KEY);
  lua_getfield (L, -1, name);
  lua_insert (L, -2);
}

void machine_links_call_unlimited (lua_State *L, struct lua_machine *self,
                                   int arguments, int results) {
  uint64_t limit = self->limit, instructions = self->options.instructions;
  uint64_t counted = self->instructions, spent = self->spent;
  uint64_t negligible = self->bytes + limit / GARBAGE_SHARE;
  /* Any hook makes Lua twice as slow, but only a hook can cancel the call. */
  bool drops_hook = self->cancelled == NULL && lua_gethook (L) != NULL;
  int status;
  if (drops_hook) {
    lua_sethook (L, NULL, 0, 0);
  }
  self->limit = UINT64_MAX;
  self->options.instructions = 0;
  status = lua_pcall (L, arguments, results, 0);
  if (self->bytes > limit
      || (self->bytes > limit / 2 && self->bytes > negligible)) {
    machine_collect (L, self);
  }
  self->limit = limit;
  self->options.instructions = instructions;
  self->instructions = counted;
  self->spent = spent;
  if (drops_hook) {
    machine_reset_hook (L, self);
  }
  if (status != LUA_OK) {
    (void)lua_error (L);
  }
}
