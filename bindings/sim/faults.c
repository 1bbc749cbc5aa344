/* SPDX-License-Identifier: MIT
**
** faults.c - methods of a simulation that limit how much data faults destroy,
** and say what faults have met.
**
** Faults themselves are actions: see action.c. */

#include "bindings/sim/sim.h"

#include "sim/faults/loss_limit.h"
#include "sim/member/member.h"

static struct sim_member *check_member (lua_State *L) {
  return binding_simulation (L)->members[binding_sim_id (L, 2)];
}

/* may_lose (id) -> whether the member's disk may be wiped. There are two
** conditions. A majority must keep its data. And every other member must have
** stored the incarnation of this member's directory, so that it would notice
** the wipe. A refusal also returns the results of sim_loss_obstacle. */
static int method_may_lose (lua_State *L) {
  struct sim_member *member = check_member (L);
  raft_id stranger = RAFT_ID_NONE;
  const char *obstacle = sim_loss_obstacle (member->sim, member->id, &stranger);
  lua_pushboolean (L, obstacle == NULL);
  lua_pushstring (L, obstacle);
  lua_pushinteger (L, (lua_Integer)stranger);
  return 3;
}

/* amnesia () -> see lua/raft/internal/harness/backend/interface.lua */
static int method_amnesia (lua_State *L) {
  const struct simulation *sim = binding_simulation (L);
  lua_pushboolean (L, sim_loss_lacks_quorum (sim));
  for (raft_id id = 1; id <= sim->member_count; id++) {
    if (sim->members[id]->has_returned) {
      lua_pushinteger (L, (lua_Integer)id);
      return 2;
    }
  }
  return 1;
}

/* lose (id) records that one more member has lost its data, so that may_lose
** can keep a majority intact. It does not wipe the disk. */
static int method_lose (lua_State *L) {
  sim_loss_count (check_member (L)->sim);
  return 0;
}

static raft_id check_end (lua_State *L, int index) {
  return luaL_checkinteger (L, index) == 0 ? 0 : binding_sim_id (L, index);
}

/* hits (name, from, to) -> how often that fault has struck; see base/hit.h. */
static int method_hits (lua_State *L) {
  int hit = luaL_checkoption (L, 2, NULL, raft_hit_names);
  raft_id from = check_end (L, 3), to = check_end (L, 4);
  lua_pushnumber (L, binding_simulation (L)->hits[hit][from][to]);
  return 1;
}

static const luaL_Reg METHODS[] = {
  { "amnesia", method_amnesia },
  { "hits", method_hits },
  { "lose", method_lose },
  { "may_lose", method_may_lose },
  { NULL, NULL },
};

void binding_sim_fault_open (lua_State *L) {
  luaL_setfuncs (L, METHODS, 0);
}
