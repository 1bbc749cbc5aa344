/* SPDX-License-Identifier: MIT
**
** tables.c - options, results and statuses of a simulation as Lua tables. */

#include <string.h>

#include "bindings/value/field.h"
#include "bindings/sim/sim.h"
#include "raft/membership.h"
#include "sim/client/client.h"
#include "sim/member/member.h"
#include "sim/trace/coverage.h"

/* ---- options ----------------------------------------------------------- */

static uint64_t read_number (lua_State *L, const char *path,
                             const char *name) {
  lua_Number number = lua_tonumber (L, -1);
  if (lua_type (L, -1) != LUA_TNUMBER || number < 0
      || number > (lua_Number)RAFT_TIME_MAX
      || number != (lua_Number)(uint64_t)number) {
    luaL_error (L, "%s.%s: expected an integer, got %s", path, name,
                lua_type (L, -1) == LUA_TNUMBER ? lua_tostring (L, -1)
                                                : luaL_typename (L, -1));
  }
  return (uint64_t)number;
}

static void read_limits (lua_State *L, struct raft_limits *limits) {
  luaL_checktype (L, -1, LUA_TTABLE);
  lua_pushnil (L);
  while (lua_next (L, -2) != 0) {
    const char *name
      = lua_type (L, -2) == LUA_TSTRING ? lua_tostring (L, -2) : "?";
    uint64_t value = read_number (L, "options.limits", name);
    if (raft_limits_set (limits, name, value) != RAFT_OK) {
      luaL_error (L, "options.limits: there is no limit \"%s\"", name);
    }
    lua_pop (L, 1);
  }
}

static void read_option (lua_State *L, const char *name,
                         struct sim_options *options) {
  if (strcmp (name, "limits") == 0) {
    read_limits (L, &options->limits);
  } else if (strcmp (name, "bug") == 0) {
    /* read by lua/raft/internal/support/bug.lua */
  } else if (strcmp (name, "schedule") == 0) {
    /* sim_new (sim.c) reads the schedule last, so that an error in another
    ** option cannot leak the schedule's memory. */
  } else if (sim_options_set (options, name,
                              read_number (L, "options", name))
             != RAFT_OK) {
    luaL_error (L, "options: there is no option \"%s\"", name);
  }
}

void binding_sim_read_options (lua_State *L, int index,
                               struct sim_options *options) {
  sim_options_default (options);
  luaL_checktype (L, index, LUA_TTABLE);
  lua_pushnil (L);
  while (lua_next (L, index) != 0) {
    if (lua_type (L, -2) != LUA_TSTRING) {
      luaL_error (L, "options: expected options by name, got a %s as name",
                  luaL_typename (L, -2));
    }
    read_option (L, lua_tostring (L, -2), options);
    lua_pop (L, 1);
  }
}

struct option_row {
  const char *name;
  uint64_t value;
  const char *unit;
  const char *meaning;
};

static const struct option_row OPTIONS[] = {
#define X(name, value, unit, meaning) { #name, value, unit, meaning },
  SIM_OPTIONS (X)
#undef X
};

void binding_sim_push_options (lua_State *L) {
  lua_newtable (L);
  for (size_t i = 0; i < sizeof OPTIONS / sizeof OPTIONS[0]; i++) {
    lua_createtable (L, 0, 4);
    field_set_string (L, "name", OPTIONS[i].name);
    field_set_number (L, "value", OPTIONS[i].value);
    field_set_string (L, "unit", OPTIONS[i].unit);
    field_set_string (L, "meaning", OPTIONS[i].meaning);
    lua_rawseti (L, -2, (int)i + 1);
  }
}

/* ---- coverage ---------------------------------------------------------- */

static const char *const ROLE_NAMES[SIM_ROLES]
  = { "none", "follower", "pre_candidate", "candidate", "leader" };

static const char *const CAUSES[] = {
#define X(symbol, text) #symbol,
  RAFT_REASONS (X)
#undef X
};

/* Pushes a table that counts role changes by old role, new role and reason,
** such as { ["candidate leader VOTES"] = 3 }. */
static void push_moves (lua_State *L, const struct sim_coverage *coverage) {
  lua_newtable (L);
  for (int from = 0; from < SIM_ROLES; from++) {
    for (int to = 0; to < SIM_ROLES; to++) {
      for (int why = 0; why < RAFT_REASON_COUNT; why++) {
        if (coverage->moves[from][to][why] > 0) {
          lua_pushfstring (L, "%s %s %s", ROLE_NAMES[from], ROLE_NAMES[to],
                           CAUSES[why]);
          lua_pushnumber (L, (lua_Number)coverage->moves[from][to][why]);
          lua_rawset (L, -3);
        }
      }
    }
  }
}

static void push_coverage (lua_State *L, const struct sim_coverage *coverage) {
  lua_newtable (L);
  for (unsigned i = 0; i < SIM_COVERED_COUNT; i++) {
    field_set_number (L, sim_coverage_name (i), coverage->counts[i]);
  }
  /* Nothing reaches this mark, but scripts may still read it. */
  field_set_number (L, "snapshot_transfer", 0);
  lua_setfield (L, -2, "marks");
  push_moves (L, coverage);
  lua_setfield (L, -2, "moves");
}

/* ---- results ----------------------------------------------------------- */

void binding_sim_push_result (lua_State *L, const struct simulation *sim) {
  const char *name;
  lua_newtable (L);
  field_set_boolean (L, "ok", !simulation_has_ended (sim));
  field_set_number (L, "now", sim->now);
  field_set_number (L, "seed", sim->options.seed);
  field_push_hex (L, sim->trace_hash);
  lua_setfield (L, -2, "trace_hash");
  for (size_t i = 0; (name = sim_counter_name (i)) != NULL; i++) {
    field_set_number (L, name, sim_counter_value (&sim->counters, i));
  }
  push_coverage (L, &sim->coverage);
  if (simulation_has_ended (sim)) {
    lua_createtable (L, 0, 3);
    field_set_string (L, "name", sim->violation.name);
    field_set_string (L, "text", sim->violation.text);
    field_set_number (L, "time", sim->violation.time);
    if (sim->violation.entry > 0) {
      field_set_number (L, "entry", sim->violation.entry);
    }
    if (sim->violation.compare_from > 0) {
      field_set_number (L, "compare_from", sim->violation.compare_from);
    }
    lua_setfield (L, -2, "violation");
  }
}

static const char *const STATES[]
  = { "down", "opening", "up", "stopped" };
static const char *const ROLES[]
  = { "", "follower", "pre_candidate", "candidate", "leader" };

/* Pushes the replication state that a leader keeps for each follower. */
static void push_peers (lua_State *L, const struct raft_status *status) {
  lua_newtable (L);
  for (uint32_t i = 0; i < status->member_count; i++) {
    const struct raft_member_status *peer = &status->members[i];
    lua_newtable (L);
    field_set_number (L, "match", peer->match);
    field_set_number (L, "inflight_messages", peer->inflight_messages);
    field_set_number (L, "inflight_bytes", peer->inflight_bytes);
    field_set_boolean (L, "votes", raft_configuration_votes (
                                     status->configuration, peer->id));
    lua_rawseti (L, -2, (int)peer->id);
  }
  lua_setfield (L, -2, "peers");
}

static void push_ids (lua_State *L, const char *name,
                      const struct raft_id_set *set) {
  lua_createtable (L, (int)set->count, 0);
  for (uint32_t i = 0; i < set->count; i++) {
    lua_pushinteger (L, (lua_Integer)set->ids[i]);
    lua_rawseti (L, -2, (int)i + 1);
  }
  lua_setfield (L, -2, name);
}

static void push_configuration (lua_State *L,
                                const struct raft_status *status) {
  field_set_number (L, "configuration", status->configuration_index);
  push_ids (L, "voters", &status->configuration->voters);
  push_ids (L, "learners", &status->configuration->learners);
  push_ids (L, "outgoing", &status->configuration->outgoing);
  push_peers (L, status);
}

void binding_sim_push_status (lua_State *L, struct simulation *sim,
                              raft_id id) {
  const struct sim_member *member = sim->members[id];
  struct sim_disk_counts counts;
  struct replica_status status;
  lua_newtable (L);
  field_set_number (L, "id", id);
  field_set_string (L, "state", STATES[member->state]);
  field_set_boolean (L, "paused", member->is_paused);
  field_set_number (L, "life", member->process);
  field_set_number (L, "memory", member->arena.bytes);
  field_set_number (L, "allocations", member->arena.calls);
  sim_disk_get_counts (member->storage.disk, &counts);
  field_set_number (L, "disk_changes", counts.changes);
  if (member->stop_status != 0) {
    field_set_string (L, "code", raft_error_name (member->stop_status));
    field_set_string (L, "detail", member->stop_detail.text);
  }
  if (member->machine.has_upgrade_answer) {
    field_set_string (L, "upgrade_code",
                      raft_error_name (member->machine.upgrade_status));
    field_set_string (L, "upgrade_text", member->machine.upgrade_text.text);
  }
  if (member->machine.has_order_answer) {
    field_set_string (L, "order_code",
                      raft_error_name (member->machine.order_status));
    field_set_string (L, "order_text", member->machine.order_text.text);
  }
  if (!sim_member_is_up (member) || simulation_has_ended (sim)
      || simulation_runs_program (sim)) {
    return;
  }
  replica_get_status (member->replica, &status);
  field_set_string (L, "role", ROLES[status.raft.role]);
  field_set_number (L, "term", status.raft.term);
  field_set_number (L, "vote", status.raft.vote);
  field_set_number (L, "leader", status.raft.leader);
  field_set_number (L, "last", status.raft.last);
  field_set_number (L, "commit", status.raft.commit);
  field_set_number (L, "applied", status.raft.applied);
  field_set_number (L, "stable", status.raft.stable);
  field_set_number (L, "log_base", status.raft.base);
  field_set_number (L, "snapshot_index", status.snapshot);
  field_set_number (L, "features_agreed", status.features_agreed);
  field_set_number (L, "machine_version", status.machine_version);
  if (status.machine_version_hash == 0) {
    lua_pushinteger (L, 0);
  } else {
    field_push_hex (L, status.machine_version_hash);
  }
  lua_setfield (L, -2, "machine_version_hash");
  field_set_number (L, "sessions", status.sessions);
  field_set_number (L, "pending_proposals", status.pending_proposals);
  field_set_number (L, "pending_reads", status.pending_reads);
  field_set_number (L, "waiting_reads", status.waiting_reads);
  field_set_number (L, "ticks", status.ticks);
  field_set_number (L, "tick_failures", status.tick_failures);
  if (status.next_tick_us != MACHINE_NO_TICK) {
    field_set_number (L, "next_tick_us", status.next_tick_us);
  }
  lua_pushstring (L, raft_why_slow (replica_raft (member->replica), NULL));
  lua_setfield (L, -2, "slow");
  push_configuration (L, &status.raft);
  if (sim_member_is_witness (member)) {
    field_set_boolean (L, "witness", true);
    return;
  }
  field_push_hex (L, status.result_hash);
  lua_setfield (L, -2, "result_hash");
}

void binding_sim_push_operation (lua_State *L,
                                 const struct sim_operation *operation) {
  lua_createtable (L, 0, 5);
  field_set_number (L, "number", operation->number);
  field_set_boolean (L, "ok", operation->status == RAFT_OK);
  field_set_string (L, "code", raft_error_name (operation->status));
  field_set_string (L, "message", operation->detail.text);
  if (operation->status == RAFT_EAPPLY_FAILED && operation->call.retry_us > 0) {
    field_set_number (L, "retry_ms",
                      operation->call.retry_us / RAFT_MILLISECOND);
  }
  lua_pushlstring (L, (const char *)operation->bytes, operation->size);
  lua_setfield (L, -2, "bytes");
}
