/* SPDX-License-Identifier: MIT
**
** replica.c - the test cluster (cluster.h) for specs of core/replica.
**
** probe.cluster (options) creates a cluster. A failed assertion of the code
** under test becomes a Lua error of the method that was called. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/checksum.h"
#include "bindings/value/field.h"
#include "bindings/value/value.h"
#include "spec/probe/cluster_machine.h"
#include "wire/rpc.h"

void raft_probe_replica (lua_State *L);

struct cluster *cluster_at (lua_State *L) {
  struct cluster_handle *handle = luaL_checkudata (L, 1, CLUSTER_NAME);
  luaL_argcheck (L, handle->cluster != NULL, 1, "the cluster is freed");
  return handle->cluster;
}

struct cluster_member *cluster_member_at (lua_State *L, int index) {
  struct cluster *cluster = cluster_at (L);
  lua_Number id = luaL_checknumber (L, index);
  luaL_argcheck (L, id >= 1 && id <= (lua_Number)cluster->count, index,
                 "no such member");
  return &cluster->members[(raft_id)id];
}

static int check_panic (lua_State *L) {
  const struct cluster *cluster = cluster_at (L);
  if (cluster->panic[0] != '\0') {
    return luaL_error (L, "assert: %s", cluster->panic);
  }
  return 0;
}

static int push_request (lua_State *L, int status) {
  (void)check_panic (L);
  if (status != RAFT_OK) {
    return binding_push_failure (L, status, NULL);
  }
  lua_pushboolean (L, 1);
  return 1;
}

/* ---- making and freeing ------------------------------------------------ */

static int cluster_make (lua_State *L) {
  struct field_table options = field_open (L, 1, "cluster",
    "members voters seed hash_interval traces limits tls witness abandoned "
    "peers replace_after_us swap_after_us ");
  raft_id count = (raft_id)field_number (&options, "members", 1,
                                         CLUSTER_MEMBERS_MAX);
  struct cluster_handle *handle = lua_newuserdata (L, sizeof *handle);
  struct cluster *cluster;
  handle->cluster = NULL;
  luaL_getmetatable (L, CLUSTER_NAME);
  lua_setmetatable (L, -2);
  cluster = handle->cluster = cluster_new (count);
  if (cluster == NULL) {
    return luaL_error (L, "out of memory");
  }
  cluster->voters
    = (raft_id)field_number (&options, "voters", count, CLUSTER_MEMBERS_MAX);
  if (cluster->voters > count) {
    return luaL_error (L, "more voters than members");
  }
  cluster->random = field_number (&options, "seed", 1, RAFT_INDEX_MAX);
  cluster->hash_interval
    = field_number (&options, "hash_interval", 0, RAFT_INDEX_MAX);
  cluster->has_tls = field_boolean (&options, "tls");
  cluster->has_peers = field_boolean (&options, "peers");
  cluster->witness = field_number (&options, "witness", 0, count);
  cluster->replace_after_us
    = field_number (&options, "replace_after_us", 0, RAFT_TIME_MAX);
  cluster->swap_after_us
    = field_number (&options, "swap_after_us", 0, RAFT_TIME_MAX);
  cluster->abandoned = (unsigned)field_number (&options, "abandoned", 0, 1);
  if (field_boolean (&options, "traces")) {
    cluster->tracer.levels = RAFT_TRACE_ALL & ~(unsigned)RAFT_TRACE_WIRE;
  }
  lua_getfield (L, 1, "limits");
  cluster_set_limits (L, cluster);
  return 1;
}

static int cluster_collect (lua_State *L) {
  struct cluster_handle *handle = luaL_checkudata (L, 1, CLUSTER_NAME);
  if (handle->cluster != NULL) {
    cluster_free (handle->cluster);
    handle->cluster = NULL;
  }
  return 0;
}

/* cluster:init ([id]) creates the data directory of member 'id', or of all
** members. Returns true, or nil, a message and an error code. */
static int cluster_l_init (lua_State *L) {
  struct cluster *cluster = cluster_at (L);
  raft_id id = 1, last = cluster->count;
  if (!lua_isnoneornil (L, 2)) {
    id = last = cluster_member_at (L, 2)->id;
  }
  for (; id <= last; id++) {
    int status = cluster_init (cluster, id);
    (void)check_panic (L);
    if (status != RAFT_OK) {
      return binding_push_failure (L, status, &cluster->init_detail);
    }
  }
  lua_pushboolean (L, 1);
  return 1;
}

/* cluster:wipe (id): replaces the disk by an empty one. */
static int cluster_l_wipe (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  cluster_kill (member->cluster, member->id);
  sim_disk_free (member->disk);
  member->disk = sim_disk_new ();
  member->results = (struct replica_results){ 0 };
  return 0;
}

/* ---- processes and disks ----------------------------------------------- */

static int cluster_l_start (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  cluster_start (member->cluster, member->id);
  if (!lua_toboolean (L, 3)) {
    cluster_settle (member->cluster);
  }
  return check_panic (L);
}

static int cluster_l_kill (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  cluster_kill (member->cluster, member->id);
  return check_panic (L);
}

static int cluster_l_crash (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  cluster_crash (member->cluster, member->id,
                 (uint64_t)luaL_optnumber (L, 3, 0));
  return check_panic (L);
}

/* cluster:free (id): frees the replica; cluster:memory (id) then shows
** leaks. */
static int cluster_l_free (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  if (member->replica != NULL) {
    replica_free (member->replica);
    member->replica = NULL;
    member->state = CLUSTER_DOWN;
  }
  return 0;
}

/* cluster:flip (id, name, offset): flips a bit of a file. */
static int cluster_l_flip (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  return push_request (L, sim_disk_flip (
    member->disk, luaL_checkstring (L, 3),
    (uint64_t)luaL_checknumber (L, 4), 0));
}

/* cluster:bring (id, other, name): copies a file from another member's disk. */
static int cluster_l_bring (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  const struct cluster_member *other = cluster_member_at (L, 3);
  const char *name = luaL_checkstring (L, 4);
  struct raft_buffer bytes;
  int status;
  raft_buffer_init (&bytes, &raft_memory_plain);
  status = sim_disk_contents (other->disk, name, false, &bytes);
  if (status == RAFT_OK) {
    sim_disk_put (member->disk, name, bytes.data, bytes.size);
  }
  raft_buffer_free (&bytes);
  return push_request (L, status);
}

static int cluster_l_close (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  cluster_close (member->cluster, member->id);
  cluster_settle (member->cluster);
  return check_panic (L);
}

static int cluster_l_run (lua_State *L) {
  cluster_run (cluster_at (L), (raft_time)luaL_checknumber (L, 2));
  return check_panic (L);
}

static int cluster_l_settle (lua_State *L) {
  cluster_settle (cluster_at (L));
  return check_panic (L);
}

/* cluster:state (id) returns one of the state names below, then the code and
** the message of the error that stopped the member. */
static int cluster_l_state (lua_State *L) {
  static const char *const names[] = { "down", "opening", "up", "stopped",
                                       "closed", "refused" };
  const struct cluster_member *member = cluster_member_at (L, 2);
  lua_pushstring (L, names[member->state]);
  lua_pushstring (L, raft_error_name (member->status));
  lua_pushstring (L, member->detail.text);
  return 3;
}

/* ---- clients ----------------------------------------------------------- */

static int send_request (lua_State *L, bool is_admin) {
  struct cluster_member *member = cluster_member_at (L, 2);
  uint64_t connection = (uint64_t)luaL_checknumber (L, 3);
  struct wire_view bytes;
  bytes.data = (const uint8_t *)luaL_checklstring (L, 4, &bytes.size);
  member->client.access = is_admin ? RAFT_ACCESS_ADMIN : RAFT_ACCESS_WRITE;
  (void)snprintf (member->client.name, sizeof member->client.name, "%s",
                  luaL_optstring (L, 5, ""));
  return push_request (L,
                       cluster_request (member->cluster, member->id, connection,
                                        &bytes, is_admin));
}

/* cluster:send (id, connection, bytes [, name]): a client sends a request. */
static int cluster_l_send (lua_State *L) {
  return send_request (L, false);
}

/* cluster:administer (id, connection, bytes [, name]): an admin sends one. */
static int cluster_l_administer (lua_State *L) {
  return send_request (L, true);
}

/* cluster:propose (id, connection, request, command) proposes an encoded
** command. Optional last arguments: session, sequence, first_unacknowledged */
static int cluster_l_propose (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  uint64_t connection = (uint64_t)luaL_checknumber (L, 3);
  uint32_t id = (uint32_t)luaL_checknumber (L, 4);
  struct wire_propose propose = { 0 };
  struct raft_buffer params, message;
  struct wire_view view;
  int status;
  propose.command.data
    = (const uint8_t *)luaL_checklstring (L, 5, &propose.command.size);
  propose.session = (uint64_t)luaL_optnumber (L, 6, 0);
  propose.sequence = (uint64_t)luaL_optnumber (L, 7, 0);
  propose.first_unacknowledged = (uint64_t)luaL_optnumber (L, 8, 0);
  propose.checksum
    = raft_checksum (propose.command.data, propose.command.size, 0);
  raft_buffer_init (&params, &raft_memory_plain);
  raft_buffer_init (&message, &raft_memory_plain);
  status = wire_propose_encode (&params, &propose);
  view.data = params.data;
  view.size = params.size;
  if (status == RAFT_OK) {
    status = wire_rpc_request (&message, id, "propose", view);
  }
  if (status == RAFT_OK) {
    view.data = message.data;
    view.size = message.size;
    status = cluster_request (member->cluster, member->id, connection, &view,
                              false);
  }
  raft_buffer_free (&params);
  raft_buffer_free (&message);
  return push_request (L, status);
}

static int cluster_l_hang_up (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  cluster_hang_up (member->cluster, member->id,
                   (uint64_t)luaL_checknumber (L, 3));
  return check_panic (L);
}

static int cluster_l_end_of_file (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  uint64_t connection = (uint64_t)luaL_checknumber (L, 3);
  struct raft_guard guard;
  CLUSTER_CALL (member->cluster, guard,
                replica_on_end_of_file (member->replica, connection));
  return check_panic (L);
}

static void push_answer (lua_State *L, const struct cluster_message *note) {
  lua_newtable (L);
  field_set_number (L, "from", note->from);
  field_set_number (L, "connection", note->connection);
  if (note->is_hang_up) {
    field_set_boolean (L, "hang_up", true);
    return;
  }
  lua_pushlstring (L, (const char *)note->bytes, note->size);
  lua_setfield (L, -2, "bytes");
}

/* cluster:answers () lists the answers that members have sent to clients since
** the last call. An item with 'hang_up' stands for a closed connection. */
static int cluster_l_answers (lua_State *L) {
  struct cluster *cluster = cluster_at (L);
  int count = 0;
  lua_newtable (L);
  while (cluster->answers.first != NULL) {
    push_answer (L, cluster->answers.first);
    lua_rawseti (L, -2, ++count);
    free (cluster_take_answer (cluster));
  }
  return 1;
}

/* ---- faults ------------------------------------------------------------ */

/* cluster:delay_reply (id): the network keeps the next reply without copying
** it, until cluster:send_reply (id, connection). */
static int cluster_l_delay_reply (lua_State *L) {
  cluster_member_at (L, 2)->delays_reply = true;
  return 0;
}

static int cluster_l_send_reply (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  member->net.reply (&member->net, (uint64_t)luaL_checknumber (L, 3),
                     member->unsent);
  member->unsent = raft_slice_borrowed (NULL, 0);
  return 0;
}

static int cluster_l_hold_machine (lua_State *L) {
  cluster_member_at (L, 2)->machine_held = lua_toboolean (L, 3);
  return 0;
}

static int cluster_l_step_machine (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  lua_pushboolean (L, cluster_step_machine (member->cluster, member->id));
  return 1;
}

static int cluster_l_hold_disk (lua_State *L) {
  cluster_member_at (L, 2)->disk_held = lua_toboolean (L, 3);
  return 0;
}

static int cluster_l_step_disk (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  lua_pushboolean (L, cluster_step_disk (member->cluster, member->id));
  return 1 + check_panic (L);
}

static int cluster_l_finish_disk (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  cluster_finish_disk (member->cluster, member->id);
  return check_panic (L);
}

/* cluster:snapshot (id [, is_by_product]) starts a snapshot, and runs all
** pending work. Returns true, or nil, a message and an error code. */
static int cluster_l_snapshot (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  return push_request (L, cluster_snapshot (member->cluster, member->id,
                                            lua_toboolean (L, 3)));
}

/* cluster:set_seed (seed): the members' random numbers begin anew. */
static int cluster_l_set_seed (lua_State *L) {
  cluster_at (L)->random = (uint64_t)luaL_checknumber (L, 2);
  return 0;
}

/* cluster:set_wall_ahead (id, us): the member's wall clock is wrong. */
static int cluster_l_set_wall_ahead (lua_State *L) {
  cluster_member_at (L, 2)->wall_ahead_us = (raft_time)luaL_checknumber (L, 3);
  return 0;
}

/* cluster:round_trip (at, id, us): member 'at' has measured its greeting of
** 'id', and from now on sends probes. */
static int cluster_l_round_trip (lua_State *L) {
  struct cluster_member *at = cluster_member_at (L, 2);
  luaL_argcheck (L, at->replica != NULL, 2, "the member is down");
  replica_on_round_trip (at->replica, cluster_member_at (L, 3)->id,
                         (raft_time)luaL_checknumber (L, 4));
  return check_panic (L);
}

/* cluster:link_down (at, id, "ended" | "refused" | "silent"): member 'at'
** learns that its connection to 'id' was closed, was refused or timed out. */
static int cluster_l_link_down (lua_State *L) {
  static const char *const words[] = { "ended", "refused", "silent", NULL };
  int why = luaL_checkoption (L, 4, NULL, words);
  struct cluster_member *at = cluster_member_at (L, 2);
  cluster_link_down (at->cluster, at->id, cluster_member_at (L, 3)->id,
                     (enum net_down)why);
  return 0;
}

/* cluster:cut (from, to, is_cut, is_one_way) */
static int cluster_l_cut (lua_State *L) {
  struct cluster_member *a = cluster_member_at (L, 2);
  struct cluster_member *b = cluster_member_at (L, 3);
  a->cluster->is_cut[a->id][b->id] = lua_toboolean (L, 4);
  if (!lua_toboolean (L, 5)) {
    a->cluster->is_cut[b->id][a->id] = lua_toboolean (L, 4);
  }
  return 0;
}

/* cluster:fail_disk (id, "write" | "sync" | "any", after): lets 'after'
** requests of this kind succeed, and fails the next one. Without 'after', none
** fails. With the kind "open", all further ones find no free descriptor.
** Returns how many requests have failed so far. */
static int cluster_l_fail_disk (lua_State *L) {
  static const char *const words[] = { "write", "sync", "any", "open", NULL };
  struct cluster_member *member = cluster_member_at (L, 2);
  int kind = SIM_DISK_WRITE + luaL_checkoption (L, 3, NULL, words);
  int status = kind == SIM_DISK_OPEN ? RAFT_EOVERLOADED : RAFT_EIO;
  struct sim_disk_counts counts;
  sim_disk_fail (member->disk, (enum sim_disk_fault)kind,
                 (uint64_t)luaL_optnumber (L, 4, 0),
                 lua_isnoneornil (L, 4) ? RAFT_OK : status);
  sim_disk_get_counts (member->disk, &counts);
  lua_pushinteger (L, (lua_Integer)counts.failed);
  return 1;
}

/* cluster:fail_memory (id, nth, count): makes 'count' allocations fail,
** starting with the nth from now. */
static int cluster_l_fail_memory (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  uint64_t nth = (uint64_t)luaL_checknumber (L, 3);
  member->arena.fail_at = nth == 0 ? 0 : member->arena.calls + nth;
  member->arena.fail_count = (uint64_t)luaL_optnumber (L, 4, 1);
  return 0;
}

static int cluster_l_set_capacity (lua_State *L) {
  sim_disk_set_capacity (cluster_member_at (L, 2)->disk,
                         (uint64_t)luaL_checknumber (L, 3));
  return 0;
}

/* ---- status ------------------------------------------------------------ */

/* cluster:memory (id) returns the number of allocations, the bytes in use,
** their peak, and the size of the state machine's latest result buffer. */
static int cluster_l_memory (lua_State *L) {
  const struct cluster_member *member = cluster_member_at (L, 2);
  lua_pushnumber (L, (lua_Number)member->arena.calls);
  lua_pushnumber (L, (lua_Number)member->arena.bytes);
  lua_pushnumber (L, (lua_Number)member->arena.peak);
  lua_pushnumber (L, (lua_Number)member->results_kept);
  return 4;
}

/* cluster:applied (id) lists the applied commands with their log indexes. */
static int cluster_l_applied (lua_State *L) {
  const struct cluster_member *member = cluster_member_at (L, 2);
  size_t i;
  lua_newtable (L);
  for (i = 0; i < member->applied_count; i++) {
    lua_newtable (L);
    field_set_number (L, "index", member->applied[i].index);
    lua_pushlstring (L, (const char *)member->applied[i].payload,
                     member->applied[i].size);
    lua_setfield (L, -2, "command");
    lua_rawseti (L, -2, (int)i + 1);
  }
  return 1;
}

static int cluster_l_status (lua_State *L) {
  return cluster_status_push (L, cluster_member_at (L, 2));
}

/* cluster:traces () returns the trace lines written since the last call. */
static int cluster_l_traces (lua_State *L) {
  struct cluster *cluster = cluster_at (L);
  lua_pushlstring (L, (const char *)cluster->traces.data, cluster->traces.size);
  cluster->traces.size = 0;
  return 1;
}

static int cluster_l_refused (lua_State *L) {
  lua_pushnumber (L, (lua_Number)cluster_at (L)->refused);
  return 1;
}

/* cluster:hear (id, bytes, dialled) delivers a greeting or refusal to member
** 'id'. 'dialled' is the sender's id if member 'id' opened the connection; omit
** it for an incoming connection. */
static int cluster_l_greet (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  size_t size;
  const char *bytes = luaL_checklstring (L, 3, &size);
  return push_request (L, cluster_greet (member->cluster, member->id,
                                         (const uint8_t *)bytes, size,
                                         (raft_id)luaL_optnumber (L, 4, 0)));
}

/* cluster:greeting (id) returns the greeting with which the member dials. */
static int cluster_l_greeting (lua_State *L) {
  const struct cluster_member *member = cluster_member_at (L, 2);
  struct raft_buffer *out = binding_buffer_push (L);
  struct wire_greeting greeting;
  luaL_argcheck (L, member->state == CLUSTER_UP, 2, "the member is down");
  replica_greeting (member->replica, RAFT_ID_NONE, &greeting);
  if (wire_greeting_encode (out, &greeting) != RAFT_OK) {
    return luaL_error (L, "out of memory");
  }
  lua_pushlstring (L, (const char *)out->data, out->size);
  return 1;
}

/* cluster:judge_rival (id, member, ago_us) returns "unknown", "suspect" or
** "clone", for a link that has sent its greeting that long ago. */
static int cluster_l_judge_rival (lua_State *L) {
  static const char *const names[] = { "unknown", "suspect", "clone" };
  const struct cluster_member *member = cluster_member_at (L, 2);
  raft_time ago_us = (raft_time)luaL_checknumber (L, 4);
  lua_pushstring (L, names[replica_judge_rival (
    member->replica, cluster_member_at (L, 3)->id,
    member->cluster->now - ago_us)]);
  return 1;
}

static const luaL_Reg cluster_methods[] = {
  { "init", cluster_l_init },
  { "wipe", cluster_l_wipe },
  { "start", cluster_l_start },
  { "kill", cluster_l_kill },
  { "crash", cluster_l_crash },
  { "close", cluster_l_close },
  { "free", cluster_l_free },
  { "flip", cluster_l_flip },
  { "bring", cluster_l_bring },
  { "run", cluster_l_run },
  { "settle", cluster_l_settle },
  { "state", cluster_l_state },
  { "hear", cluster_l_greet },
  { "greeting", cluster_l_greeting },
  { "judge_rival", cluster_l_judge_rival },
  { "send", cluster_l_send },
  { "administer", cluster_l_administer },
  { "propose", cluster_l_propose },
  { "hang_up", cluster_l_hang_up },
  { "end_of_file", cluster_l_end_of_file },
  { "answers", cluster_l_answers },
  { "delay_reply", cluster_l_delay_reply },
  { "send_reply", cluster_l_send_reply },
  { "hold_machine", cluster_l_hold_machine },
  { "step_machine", cluster_l_step_machine },
  { "hold_disk", cluster_l_hold_disk },
  { "step_disk", cluster_l_step_disk },
  { "finish_disk", cluster_l_finish_disk },
  { "snapshot", cluster_l_snapshot },
  { "set_seed", cluster_l_set_seed },
  { "set_wall_ahead", cluster_l_set_wall_ahead },
  { "round_trip", cluster_l_round_trip },
  { "link_down", cluster_l_link_down },
  { "cut", cluster_l_cut },
  { "fail_disk", cluster_l_fail_disk },
  { "fail_memory", cluster_l_fail_memory },
  { "set_capacity", cluster_l_set_capacity },
  { "memory", cluster_l_memory },
  { "applied", cluster_l_applied },
  { "status", cluster_l_status },
  { "traces", cluster_l_traces },
  { "refused", cluster_l_refused },
  { NULL, NULL }
};

void raft_probe_replica (lua_State *L) {
  if (luaL_newmetatable (L, CLUSTER_NAME)) {
    luaL_newlib (L, cluster_methods);
    cluster_machine_add_methods (L);
    cluster_damage_add_methods (L);
    cluster_options_add_methods (L);
    lua_setfield (L, -2, "__index");
    lua_pushcfunction (L, cluster_collect);
    lua_setfield (L, -2, "__gc");
  }
  lua_pop (L, 1);
  lua_pushcfunction (L, cluster_make);
  lua_setfield (L, -2, "cluster");
}
