/* SPDX-License-Identifier: MIT
**
** inspect.c - reads a part of a Lua machine's state, for 'luaraft state'.
**
** A tool cannot reach into another Lua state, and encoding the whole state may
** be too slow or impossible. So the tool's query is answered by Lua code inside
** the machine's state, to which this file gives a few functions in C. */

#include "bindings/machine/requests/inspect.h"

#include "bindings/machine/call/call.h"
#include "bindings/machine/common/halt.h"
#include "bindings/machine/common/slots.h"
#include "bindings/machine/compact/value.h"
#include "bindings/machine/encode/answer.h"
#include "bindings/machine/encode/copy.h"
#include "bindings/value/field.h"
#include "bindings/value/value.h"

/* Copies of shared tables with this weight (encode/copy.h) are encoded in about
** a second. */
#define REPEATS_MAX (64.0 * 1024 * 1024)

#define FROZEN "raft.state.frozen" /* the metatable of a frozen compact map */
#define DIFFERENCES_MAX 20         /* as many keys as a change shows */

struct inspect_job {
  struct machine_job job; /* must be the first field */
  struct wire_view query;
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

static int release (lua_State *L) {
  compact_pairs_clear (luaL_checkudata (L, 1, FROZEN));
  return 0;
}

/* freeze (map) -> a copy-on-write copy of a compact map, and its hash. The copy
** does not count towards the memory limit. */
static int freeze (lua_State *L) {
  const struct map_userdata *given = luaL_checkudata (L, 1, BINDING_COMPACT);
  const struct compact_map *map = &given->map;
  struct compact_pairs *frozen = lua_newuserdata (L, sizeof *frozen);
  if (luaL_newmetatable (L, FROZEN)) {
    field_set_function (L, "__gc", release);
  }
  *frozen = compact_map_freeze (map);
  lua_setmetatable (L, -2);
  field_push_hex (L, compact_map_hash (map));
  return 2;
}

static void set_value (lua_State *L, const char *name,
                       const struct tree_record *record) {
  if (record != NULL) {
    lua_pushlstring (L, (const char *)tree_record_value (record).data,
                     record->value_size);
    lua_setfield (L, -2, name);
  }
}

/* compare (old, new) -> the first differences of two results of freeze, each as
** { key, old, new } with encoded values. Empties 'old'. */
static int compare (lua_State *L) {
  struct compact_difference found[DIFFERENCES_MAX];
  size_t count = compact_pairs_compare (luaL_checkudata (L, 1, FROZEN),
                                        luaL_checkudata (L, 2, FROZEN), found,
                                        DIFFERENCES_MAX);
  lua_newtable (L);
  for (size_t i = 0; i < count; i++) {
    struct wire_view text = found[i].key.text;
    lua_newtable (L);
    if (text.data != NULL) {
      lua_pushlstring (L, (const char *)text.data, text.size);
    } else {
      lua_pushinteger (L, (lua_Integer)found[i].key.integer);
    }
    lua_setfield (L, -2, "key");
    set_value (L, "old", found[i].old);
    set_value (L, "new", found[i].new);
    lua_rawseti (L, -2, (int)i + 1);
  }
  (void)release (L);
  return 1;
}

static void body_inspect (lua_State *L, struct machine_job *job) {
  struct wire_view query = ((struct inspect_job *)job)->query;
  lua_getglobal (L, "require");
  lua_pushliteral (L, "raft.internal.member.state.look");
  lua_call (L, 1, 1);
  lua_getfield (L, -1, "answer");
  lua_newtable (L);
  binding_value_open (L);
  lua_pushlightuserdata (L, &job->self->heap);
  lua_pushcclosure (L, can_encode, 1);
  lua_setfield (L, -2, "can_encode");
  field_set_function (L, "freeze", freeze);
  field_set_function (L, "compare", compare);
  lua_pushvalue (L, MACHINE_SLOT_INSTANCE);
  if (binding_value_decode (L, query.data, query.size, NULL) != RAFT_OK) {
    (void)luaL_error (L, "the query cannot be decoded");
  }
  lua_pushboolean (L, job->self->options.sandbox);
  lua_call (L, 4, 1);
  machine_encode_top (L, job);
}

bool machine_inspect (struct lua_machine *self, struct wire_view query,
                      struct machine_request *request) {
  struct inspect_job inspect = { { .self = self, .request = request }, query };
  locale_t outer;
  bool ok;
  if (self->L == NULL || self->halted != RAFT_OK) {
    machine_report_halt (self, request);
    request->status = RAFT_EMACHINE;
    return false;
  }
  outer = uselocale (self->locale);
  ok = machine_optional_call (&inspect.job, body_inspect);
  (void)uselocale (outer);
  request->status = ok ? RAFT_OK : RAFT_EMACHINE;
  return ok;
}
