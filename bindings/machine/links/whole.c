/* SPDX-License-Identifier: MIT
**
** whole.c - saves and restores any state of a machine that has rollback.
**
** Most states are trees, and only an attempt shows that cheaply. So a state is
** first traversed as it is, and taken apart in Lua only if that fails. */

#include "bindings/machine/links/whole.h"

#include "bindings/machine/common/registry.h"
#include "bindings/machine/common/slots.h"
#include "bindings/machine/encode/format.h"
#include "bindings/machine/internal.h"

/* Pushes a method and its first two arguments: its object and the instance. */
static void push_method (lua_State *L, const char *name) {
  luaL_checkstack (L, LUA_MINSTACK, "links");
  machine_links_push_method (L, "whole");
  lua_pop (L, 1);
  lua_getfield (L, -1, name);
  lua_insert (L, -2);
  lua_pushvalue (L, MACHINE_SLOT_INSTANCE);
}

/* ---- saving ------------------------------------------------------------ */

struct graph_job {
  struct lua_machine *self;
  struct links_traversal *traversal;
  int status;
};

/* Takes the job, and then Whole.take_apart with its arguments. The nodes are
** garbage afterwards, so they never count against the limit on memory. */
static int traverse_nodes (lua_State *L) {
  struct graph_job *job = lua_touserdata (L, 1);
  struct links_traversal packed = *job->traversal;
  lua_call (L, lua_gettop (L) - 2, 2);
  if (lua_isnil (L, -2)) {
    job->status = raft_fail (job->traversal->detail, RAFT_EINVALID, "%s",
                             lua_tostring (L, -1));
    return 0;
  }
  lua_pop (L, 1);
  packed.detail = NULL; /* it would describe the raft.machine.Packed */
  packed.is_graph = packed.is_packed = true;
  job->status = machine_links_traverse (L, job->self, &packed);
  if (job->status == RAFT_EINVALID) {
    (void)raft_fail (job->traversal->detail, RAFT_EINVALID,
                     "it holds a userdata that cannot be encoded");
  }
  return 0;
}

/* Takes the job and the result of Whole.wrap. That has a copy of the changed
** tables of the files, which must not count against the limit either. */
static int traverse_wrapped (lua_State *L) {
  struct graph_job *job = lua_touserdata (L, 1);
  job->status = machine_links_traverse (L, job->self, job->traversal);
  return 0;
}

/* Without marks, a restore makes compact maps just where new() has them. */
static bool has_odd_maps (lua_State *L, struct lua_machine *self,
                          const struct copy_survey *survey) {
  bool has_any;
  machine_links_push_method (L, "has_odd_maps");
  lua_pushvalue (L, MACHINE_SLOT_INSTANCE);
  lua_pushnumber (L, (lua_Number)survey->map_count);
  machine_links_call_unlimited (L, self, 3, 1);
  has_any = lua_toboolean (L, -1);
  lua_pop (L, 1);
  return has_any;
}

/* Traverses the state as it is, with the variables if they have changed.
** Returns RAFT_EINVALID if that would not keep everything. */
static int try_tree (lua_State *L, struct lua_machine *self,
                     struct links_traversal attempt, bool is_upgrade) {
  int state = lua_gettop (L), status;
  bool is_instance = lua_rawequal (L, state, MACHINE_SLOT_INSTANCE);
  struct graph_job job = { self, &attempt, RAFT_OK };
  luaL_checkstack (L, 2, "links");
  lua_pushcfunction (L, traverse_wrapped);
  lua_pushlightuserdata (L, &job);
  push_method (L, "wrap");
  lua_pushvalue (L, state);
  lua_pushboolean (L, is_upgrade);
  machine_links_call_unlimited (L, self, 4, 1);
  attempt.detail = NULL;
  if (lua_isnil (L, -1)) {
    lua_settop (L, state);
    status = machine_links_traverse (L, self, &attempt);
  } else {
    attempt.is_graph = true;
    attempt.refused = lua_topointer (L, MACHINE_SLOT_INSTANCE);
    machine_links_call_unlimited (L, self, 2, 0);
    status = job.status;
  }
  if (status != RAFT_OK || !self->links.keeps_all || !is_instance) {
    return status;
  } else if (attempt.survey->has_unnamed) {
    return RAFT_EINVALID;
  } else if (attempt.is_graph || is_upgrade) {
    return RAFT_OK; /* in an upgrade, the new code says where maps belong */
  }
  return has_odd_maps (L, self, attempt.survey) ? RAFT_EINVALID : RAFT_OK;
}

int machine_whole_traverse (lua_State *L, struct lua_machine *self,
                            struct links_traversal *traversal,
                            bool is_upgrade) {
  struct graph_job job = { self, traversal, RAFT_OK };
  int state = lua_gettop (L);
  int status = try_tree (L, self, *traversal, is_upgrade);
  if (status != RAFT_EINVALID) {
    return status;
  } else if (traversal->out != NULL) {
    machine_copy_free (traversal->out);
  }
  lua_pushcfunction (L, traverse_nodes);
  lua_pushlightuserdata (L, &job);
  push_method (L, "take_apart");
  lua_pushvalue (L, state);
  lua_pushboolean (L, is_upgrade);
  machine_links_call_unlimited (L, self, 6, 0);
  return job.status;
}

void machine_whole_outline (lua_State *L, struct lua_machine *self) {
  machine_whole_push_field (L, "outline");
  lua_insert (L, -2);
  machine_links_call_unlimited (L, self, 1, 1);
}

/* ---- upgrades ---------------------------------------------------------- */

bool machine_whole_choose (lua_State *L, struct lua_machine *self,
                           struct wire_view code) {
  bool carries;
  push_method (L, "choose");
  lua_pushlstring (L, (const char *)self->code.data, self->code.size);
  lua_pushlstring (L, (const char *)code.data, code.size);
  machine_links_call_unlimited (L, self, 4, 1);
  carries = lua_toboolean (L, -1);
  lua_pop (L, 1);
  return carries;
}

void machine_whole_hand_over (lua_State *L, struct lua_machine *self) {
  push_method (L, "hand_over");
  machine_links_call_unlimited (L, self, 2, 1);
}

/* ---- restoring --------------------------------------------------------- */

void machine_whole_begin_restore (lua_State *L, struct lua_machine *self) {
  int image = lua_gettop (L) - 1;
  push_method (L, "begin_restore");
  lua_pushvalue (L, image);
  lua_pushstring (L, machine_links_way (self));
  lua_pushboolean (L, self->image.size > 0
                        && self->image.data[0] == MACHINE_IMAGE_GRAPH);
  lua_pushvalue (L, image + 1);
  lua_remove (L, image); /* the nodes must become garbage */
  lua_remove (L, image);
  machine_links_call_unlimited (L, self, 6, 1);
}

void machine_whole_end_restore (lua_State *L, struct lua_machine *self) {
  push_method (L, "end_restore");
  machine_links_call_unlimited (L, self, 2, 0);
}
