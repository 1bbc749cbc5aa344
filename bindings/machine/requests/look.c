/* SPDX-License-Identifier: MIT
**
** look.c - reads a part of a Lua machine's state, for 'luaraft state'. */

#include "bindings/machine/requests/look.h"

#include "bindings/machine/call/call.h"
#include "bindings/machine/common/halt.h"
#include "bindings/machine/common/slots.h"
#include "bindings/machine/encode/answer.h"
#include "bindings/machine/encode/copy.h"
#include "bindings/value/value.h"

/* Copies of shared tables with this weight (encode/copy.h) are encoded in about
** a second. */
#define REPEATS_MAX (64.0 * 1024 * 1024)

struct look_job {
  struct machine_job job; /* must be the first field */
  struct wire_view question;
};

/* can_encode (value) -> whether encode (value) succeeds, and soon. */
static int can_encode (lua_State *L) {
  struct copy_rules rules = { .heap = lua_touserdata (L, lua_upvalueindex (1)),
                              .repeats_max = REPEATS_MAX };
  struct copy_survey survey;
  lua_settop (L, 1);
  lua_pushboolean (L,
                   machine_survey_value (L, &rules, &survey, NULL) == RAFT_OK);
  return 1;
}

static void body_look (lua_State *L, struct machine_job *job) {
  struct wire_view question = ((struct look_job *)job)->question;
  lua_getglobal (L, "require");
  lua_pushliteral (L, "raft.state.look");
  lua_call (L, 1, 1);
  lua_getfield (L, -1, "answer");
  lua_newtable (L);
  binding_value_open (L);
  lua_pushlightuserdata (L, &job->self->heap);
  lua_pushcclosure (L, can_encode, 1);
  lua_setfield (L, -2, "can_encode");
  lua_pushvalue (L, MACHINE_SLOT_INSTANCE);
  if (binding_value_decode (L, question.data, question.size, NULL) != RAFT_OK) {
    (void)luaL_error (L, "the question cannot be decoded");
  }
  lua_pushboolean (L, job->self->options.sandbox);
  lua_call (L, 4, 1);
  machine_encode_top (L, job);
}

bool machine_look (struct lua_machine *self, struct wire_view question,
                   struct machine_request *request) {
  struct look_job look = { { .self = self, .request = request }, question };
  locale_t outer;
  bool ok;
  if (self->L == NULL || self->halted != RAFT_OK) {
    machine_report_halt (self, request);
    request->status = RAFT_EMACHINE;
    return false;
  }
  outer = uselocale (self->locale);
  ok = machine_optional_call (&look.job, body_look);
  (void)uselocale (outer);
  request->status = ok ? RAFT_OK : RAFT_EMACHINE;
  return ok;
}
