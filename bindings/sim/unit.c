/* SPDX-License-Identifier: MIT
**
** unit.c - methods of a simulation that unit tests need (lua/raft/unit.lua).
**
** They are no actions, so a recorded schedule would not repeat them. */

#include "bindings/sim/sim.h"

#include "bindings/value/field.h"
#include "sim/member/member.h"

static struct sim_member *check_member (lua_State *L) {
  return binding_simulation (L)->members[binding_sim_id (L, 2)];
}

/* clocks (id) -> a table with the member's 'wall' clock, and the time of the
** last 'entry' that its machine has applied */
static int method_clocks (lua_State *L) {
  struct sim_member *member = check_member (L);
  lua_createtable (L, 0, 2);
  field_set_number (L, "wall", member->clock.wall (&member->clock));
  field_set_number (L, "entry", member->machine.entry_time);
  return 1;
}

static void call_tick (struct simulation *sim, void *argument) {
  struct sim_member *member = argument;
  (void)sim;
  replica_tick (member->replica);
  sim_member_settle (member);
}

/* tick (id) calls replica_tick. */
static int method_tick (lua_State *L) {
  struct sim_member *member = check_member (L);
  if (member->replica != NULL && !simulation_has_ended (member->sim)) {
    sim_guarded (member->sim, call_tick, member);
  }
  return 0;
}

/* seed_entries (id, seed) calls replica_seed_entries. */
static int method_seed_entries (lua_State *L) {
  struct sim_member *member = check_member (L);
  if (member->replica != NULL) {
    replica_seed_entries (member->replica, (uint32_t)luaL_checkinteger (L, 3));
  }
  return 0;
}

/* notes (skipped?) -> what the watchers have noted. Unlike result (),
** this compares no states, and so is cheap. */
static int method_notes (lua_State *L) {
  struct simulation *sim = binding_simulation (L);
  luaL_argcheck (L, sim->provider != NULL, 1, "expected a machine in Lua");
  binding_sim_provider_push_notes (L, sim->provider,
                                   (size_t)luaL_optinteger (L, 2, 0));
  return 1;
}

static const luaL_Reg METHODS[] = {
  { "clocks", method_clocks },
  { "notes", method_notes },
  { "seed_entries", method_seed_entries },
  { "tick", method_tick },
  { NULL, NULL },
};

void binding_sim_open_unit (lua_State *L) {
  luaL_setfuncs (L, METHODS, 0);
}
