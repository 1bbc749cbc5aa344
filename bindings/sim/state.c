/* SPDX-License-Identifier: MIT
**
** state.c - the method of a simulation that shows the state of a machine.
**
** Rule: looking changes nothing in the run. The request bypasses the member and
**       the event queue, and draws no random number. */

#include "bindings/sim/sim.h"

#include <string.h>

#include "sim/member/member.h"

struct look {
  struct machine *machine;
  struct machine_request request;
};

static void call_look (struct simulation *sim, void *argument) {
  struct look *look = argument;
  (void)sim;
  look->machine->perform (look->machine, &look->request);
}

static int push_failure (lua_State *L, const char *message, int status) {
  lua_pushnil (L);
  lua_pushstring (L, message);
  lua_pushstring (L, raft_error_name (status));
  return 3;
}

int binding_sim_view (lua_State *L) {
  struct simulation *sim = binding_simulation (L);
  struct sim_member *member = sim->members[binding_sim_id (L, 2)];
  struct look look = { .machine = member->machine.machine };
  struct machine_request *request = &look.request;
  /* The machine that has broken an invariant is intact. */
  bool is_broken = strcmp (sim->violation.name, "invariant") == 0;
  if (sim->provider == NULL) {
    return push_failure (L, "only machines in Lua show their state",
                         RAFT_EUNSUPPORTED);
  } else if (!sim_member_is_up (member)
             || (simulation_has_ended (sim) && !is_broken)) {
    return push_failure (L, "the member is not up", RAFT_EUNREACHABLE);
  } else if (!replica_may_query (member->replica)) {
    return push_failure (L, "the member is restoring or converting its state",
                         RAFT_EBUSY);
  }
  request->operation = MACHINE_DIGEST;
  request->state.view = MACHINE_VIEW_SNAPSHOT;
  request->status = RAFT_EMACHINE; /* stays if an assertion fails */
  raft_buffer_init (&request->bytes, &raft_memory_plain);
  sim_guarded (sim, call_look, &look);
  if (request->status != RAFT_OK) {
    raft_buffer_free (&request->bytes);
    return push_failure (L, request->message, RAFT_EMACHINE);
  }
  lua_pushlstring (L, (const char *)request->bytes.data, request->bytes.size);
  raft_buffer_free (&request->bytes);
  return 1;
}
