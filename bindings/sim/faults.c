/* SPDX-License-Identifier: MIT
**
** faults.c - methods of raft.world that limit how much data faults may destroy.
**
** Faults themselves are actions: see action.c. */

#include "bindings/sim/sim.h"

#include "sim/faults/loss_limit.h"
#include "sim/member/member.h"

static struct sim_member *check_member (lua_State *L) {
  return binding_simulation (L)->members[binding_sim_id (L, 2)];
}

/* may_lose (id) -> whether the member's disk may be wiped. That is allowed if a
** majority keeps its data and every other member knows the unique id of the old
** directory, and so would notice the wipe. */
static int method_may_lose (lua_State *L) {
  struct sim_member *member = check_member (L);
  lua_pushboolean (L, sim_loss_may_wipe (member->sim, member->id));
  return 1;
}

/* lose (id) counts one more lost disk towards the limit that may_lose checks.
** It does not change the disk. */
static int method_lose (lua_State *L) {
  sim_loss_count (check_member (L)->sim);
  return 0;
}

static const luaL_Reg METHODS[] = {
  { "lose", method_lose },
  { "may_lose", method_may_lose },
  { NULL, NULL },
};

void binding_sim_fault_open (lua_State *L) {
  luaL_setfuncs (L, METHODS, 0);
}
