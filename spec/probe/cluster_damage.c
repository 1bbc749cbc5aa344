/* SPDX-License-Identifier: MIT
**
** cluster_damage.c - methods of the test cluster that read and damage a
** member's files, entries and messages. */

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/panic.h"
#include "bindings/value/value.h"
#include "replica/batch.h"
#include "replica/checks.h"
#include "replica/requests/requests.h"
#include "replica/host.h"
#include "spec/probe/cluster_machine.h"
#include "wal/snapshot/format.h"
#include "wire/message.h"

void raft_probe_cluster_damage (lua_State *L);

void raft_probe_cluster_damage (lua_State *L) {
  (void)L; /* nothing to add here: replica.c registers the Lua methods */
}

/* cluster:files (id) returns the member's file names in one string, each
** followed by a zero byte. */
static int cluster_l_files (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  struct raft_buffer names;
  int status;
  raft_buffer_init (&names, &raft_memory_plain);
  status = sim_disk_names (member->disk, false, &names);
  lua_pushlstring (L, names.size > 0 ? (const char *)names.data : "",
                   status == RAFT_OK ? names.size : 0);
  raft_buffer_free (&names);
  return 1;
}

/* cluster:read (id, name) returns the bytes of a file, or nothing. */
static int cluster_l_read (lua_State *L) {
  const struct cluster_member *member = cluster_member_at (L, 2);
  const char *name = luaL_checkstring (L, 3);
  struct raft_buffer bytes;
  int status;
  raft_buffer_init (&bytes, &raft_memory_plain);
  status = sim_disk_contents (member->disk, name, false, &bytes);
  lua_pushlstring (L, bytes.size > 0 ? (const char *)bytes.data : "",
                   bytes.size);
  raft_buffer_free (&bytes);
  return status == RAFT_OK;
}

/* cluster:write (id, name, bytes) stores a file. */
static int cluster_l_write (lua_State *L) {
  size_t size;
  const char *bytes = luaL_checklstring (L, 4, &size);
  sim_disk_put (cluster_member_at (L, 2)->disk, luaL_checkstring (L, 3), bytes,
                size);
  return 0;
}

/* cluster:remove (id, name) removes a file. */
static int cluster_l_remove (lua_State *L) {
  int status = sim_disk_remove (cluster_member_at (L, 2)->disk,
                                luaL_checkstring (L, 3));
  luaL_argcheck (L, status == RAFT_OK, 3, "no such file");
  return 0;
}

/* cluster:write_snapshot (id, name, bytes) stores a snapshot file of one block,
** and corrects the checksum of that block. */
static int cluster_l_write_snapshot (lua_State *L) {
  size_t size;
  const char *given = luaL_checklstring (L, 4, &size);
  uint8_t *bytes = memcpy (lua_newuserdata (L, size), given, size);
  size_t content = size - WAL_SNAPSHOT_HEAD - WAL_SNAPSHOT_SUM;
  struct wal_snapshot_head head = { 0 };
  luaL_argcheck (L, content <= WAL_SNAPSHOT_BLOCK, 4, "expected one block");
  head.salt = raft_load_u64 (bytes + 72);
  raft_store_u64 (
    bytes + size - WAL_SNAPSHOT_SUM,
    wal_snapshot_checksum (&head, 0, bytes + WAL_SNAPSHOT_HEAD, content));
  sim_disk_put (cluster_member_at (L, 2)->disk, luaL_checkstring (L, 3), bytes,
                size);
  return 0;
}

/* cluster:rot (id, index): changes the last byte of a cached entry. */
static int cluster_l_rot (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  struct raft_slice entry
    = replica_entry (member->replica, (raft_index)luaL_checknumber (L, 3));
  luaL_argcheck (L, entry.block != NULL, 3, "not in the cache");
  entry.block->bytes[entry.data - entry.block->bytes + (ptrdiff_t)entry.size
                     - 1] ^= 1;
  return 0;
}

/* cluster:append (id, kind, payload): the leader appends any entry. */
static int cluster_l_append (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  uint8_t kind = (uint8_t)luaL_checkinteger (L, 3);
  size_t size;
  const uint8_t *payload = (const uint8_t *)luaL_checklstring (L, 4, &size);
  struct raft_guard guard;
  volatile int status = RAFT_ECLOSED;
  luaL_argcheck (L, member->state == CLUSTER_UP, 2, "the member is down");
  CLUSTER_CALL (member->cluster, guard, {
    replica_batch_begin (member->replica);
    status = replica_propose_now (member->replica, kind, payload, size);
    replica_batch_end (member->replica);
  });
  luaL_argcheck (L, status == RAFT_OK, 3, "the entry was refused");
  return 0;
}

/* cluster:hold_forwards (flag): the messages FORWARD are not delivered, and
** wait for take_forward. */
static int cluster_l_hold_forwards (lua_State *L) {
  cluster_at (L)->holds_forwards = lua_toboolean (L, 2);
  return 0;
}

/* cluster:hold_flushes (yes) */
static int cluster_l_hold_flushes (lua_State *L) {
  cluster_at (L)->holds_flushes = lua_toboolean (L, 2);
  return 0;
}

/* cluster:take_forward () removes the oldest held message. Returns its sender,
** its receiver and its bytes, or nothing. */
static int cluster_l_take_forward (lua_State *L) {
  struct cluster_message *held = cluster_queue_take (&cluster_at (L)->forwards);
  if (held == NULL) {
    return 0;
  }
  lua_pushinteger (L, (lua_Integer)held->from);
  lua_pushinteger (L, (lua_Integer)held->to);
  lua_pushlstring (L, (const char *)held->bytes, held->size);
  free (held);
  return 3;
}

/* cluster:post (from, to, bytes) sends a message in the name of a member. A
** message without a position gets that of the member, which must be up. */
static int cluster_l_post (lua_State *L) {
  const struct cluster_member *from = cluster_member_at (L, 2);
  raft_id to = cluster_member_at (L, 3)->id;
  size_t size;
  const char *bytes = luaL_checklstring (L, 4, &size);
  struct raft_buffer *out = binding_buffer_push (L);
  struct wire_envelope envelope;
  struct wire_view params;
  int status = raft_buffer_append (out, bytes, size);
  if (wire_envelope_find (out->data, out->size, &params) == RAFT_OK
      && wire_envelope_decode (params, &envelope) == RAFT_OK
      && envelope.start == 0) {
    luaL_argcheck (L, from->state == CLUSTER_UP, 2, "the member is down");
    status = wire_message_add_position (
      out, replica_position (from->replica).start,
      replica_position (from->replica).batch);
  }
  raft_assert (status == RAFT_OK);
  cluster_post (from->cluster, from->id, to,
                (struct wire_view){ out->data, out->size });
  return 0;
}

/* cluster:report_pause (id): the runtime has noticed a long pause. */
static int cluster_l_report_pause (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  struct raft_guard guard;
  CLUSTER_CALL (member->cluster, guard, replica_on_paused (member->replica));
  return 0;
}

/* cluster:cancel_after (id, connection, us) */
static int cluster_l_cancel_after (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  uint64_t connection = (uint64_t)luaL_checknumber (L, 3);
  raft_time after_us = (raft_time)luaL_checknumber (L, 4);
  struct raft_guard guard;
  CLUSTER_CALL (member->cluster, guard,
                replica_cancel_after (member->replica, connection, after_us));
  return 0;
}

void cluster_damage_add_methods (lua_State *L) {
  static const luaL_Reg methods[] = {
    { "files", cluster_l_files },
    { "read", cluster_l_read },
    { "write", cluster_l_write },
    { "remove", cluster_l_remove },
    { "write_snapshot", cluster_l_write_snapshot },
    { "rot", cluster_l_rot },
    { "append", cluster_l_append },
    { "hold_flushes", cluster_l_hold_flushes },
    { "hold_forwards", cluster_l_hold_forwards },
    { "take_forward", cluster_l_take_forward },
    { "post", cluster_l_post },
    { "report_pause", cluster_l_report_pause },
    { "cancel_after", cluster_l_cancel_after },
    { NULL, NULL }
  };
  luaL_setfuncs (L, methods, 0);
}
