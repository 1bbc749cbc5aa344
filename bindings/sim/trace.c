/* SPDX-License-Identifier: MIT
**
** trace.c - records, operations and logs of a simulation as Lua tables. */

#include <string.h>

#include "bindings/value/field.h"
#include "bindings/value/trace.h"
#include "bindings/sim/sim.h"
#include "sim/check/check.h"
#include "sim/trace/trace.h"

/* ---- records ----------------------------------------------------------- */

static void push_record (lua_State *L, const struct raft_trace *trace,
                         size_t number) {
  binding_trace_push (L, trace);
  field_set_number (L, "number", number);
}

void binding_sim_push_records (lua_State *L, const struct simulation *sim,
                               size_t first, size_t last) {
  size_t count = sim->trace_count;
  size_t oldest
    = count > sim->trace_capacity ? count - sim->trace_capacity + 1 : 1;
  int at = 0;
  lua_newtable (L);
  for (size_t i = first < oldest ? oldest : first; i <= last && i <= count;
       i++) {
    push_record (L, sim_trace_at (sim, i), i);
    at++;
    lua_rawseti (L, -2, at);
  }
}

/* ---- operations -------------------------------------------------------- */

static void push_kept (lua_State *L,
                       const struct sim_kept_operation *kept) {
  lua_createtable (L, 0, 8);
  field_set_number (L, "number", kept->number);
  field_set_number (L, "client", kept->client);
  field_set_string (L, "kind", sim_operation_words[kept->kind]);
  field_set_number (L, "from", kept->from);
  lua_pushlstring (L, (const char *)kept->bytes, kept->size);
  lua_setfield (L, -2, "bytes");
  if (kept->to != 0) {
    field_set_number (L, "to", kept->to);
    field_set_number (L, "youngest", kept->youngest);
    field_set_string (L, "code", raft_error_name (kept->status));
    lua_pushlstring (L, (const char *)kept->bytes + kept->size,
                     kept->result_size);
    lua_setfield (L, -2, "result_bytes");
  }
}

void binding_sim_push_operations (lua_State *L,
                                  const struct simulation *sim) {
  lua_newtable (L);
  for (size_t i = 0; i < sim->kept_count; i++) {
    push_kept (L, &sim->kept[i]);
    lua_rawseti (L, -2, (int)i + 1);
  }
}

/* ---- logs -------------------------------------------------------------- */

/* Returns the member's last log index, or its last durable index if the member
** is down. */
static raft_index last_of (const struct check_member *own) {
  return own->is_open ? own->last : own->stable;
}

static void push_log (lua_State *L, const struct check_member *own,
                      raft_id id, raft_index first) {
  raft_index last = last_of (own);
  int at = 0;
  first = first > own->base ? first : own->base + 1;
  lua_createtable (L, 0, 6);
  field_set_number (L, "member", id);
  field_set_number (L, "first", first);
  field_set_number (L, "last", last);
  field_set_number (L, "commit", own->is_open ? own->commit : 0);
  field_set_boolean (L, "down", !own->is_open);
  lua_newtable (L);
  for (raft_index index = first; index <= last; index++) {
    lua_pushinteger (L, (lua_Integer)own->log[index].term);
    at++;
    lua_rawseti (L, -2, at);
  }
  lua_setfield (L, -2, "terms");
}

void binding_sim_push_logs (lua_State *L, const struct simulation *sim,
                            raft_index most) {
  const struct check_member *members = sim->checks->members;
  raft_index last = 0;
  for (raft_id id = 1; id <= sim->member_count; id++) {
    raft_index own = last_of (&members[id]);
    last = own > last ? own : last;
  }
  lua_newtable (L);
  for (raft_id id = 1; id <= sim->member_count; id++) {
    push_log (L, &members[id], id, last > most ? last - most + 1 : 1);
    lua_rawseti (L, -2, (int)id);
  }
}
