/* SPDX-License-Identifier: MIT
**
** log.c - a log of core/wal on a simulated disk, for specs.
**
** probe.wal_log (disk, options) creates a log object. Most of its methods wrap
** a similarly named function of core/wal, and return error codes by name. The
** methods init, open, read and close also perform the disk requests that they
** cause. After begin_open or persist, the spec must make the disk perform the
** requests.
**
** log:told () returns the state that the log recovered when it opened.
** log:events () returns what the log's callbacks have reported since it opened.
** log:rest () advances the clock to the log's next deadline, and performs the
** resulting disk requests. log:free () returns the number of leaked bytes.
**
** A struct wal_position is passed and returned as two numbers: the start number
** of the process that wrote the batch, and the number of the batch. */

#include <string.h>

#include "bindings/value/field.h"
#include "spec/probe/disk.h"
#include "spec/probe/test_log.h"

#define LOG "raft.probe.wal"
#define ENTRIES_MAX 4096

void raft_probe_log (lua_State *L);

struct probe_log {
  struct test_log log;
  bool is_begun;
  int disk;          /* reference in the registry that keeps the disk alive */
};

static struct test_log *check (lua_State *L) {
  struct probe_log *self = luaL_checkudata (L, 1, LOG);
  luaL_argcheck (L, self->is_begun, 1, "the log is freed");
  return &self->log;
}

static struct test_log *check_open (lua_State *L) {
  struct test_log *log = check (L);
  luaL_argcheck (L, log->wal != NULL, 1, "the log is not open");
  return log;
}

static int log_new (lua_State *L) {
  struct probe_disk *disk = probe_disk_check (L, 1);
  struct probe_log *self;
  struct test_log_options options;
  uint64_t read_ahead = 0;
  memset (&options, 0, sizeof options);
  options.seed = 1;
  if (!lua_isnoneornil (L, 2)) {
    struct field_table table
      = field_open (L, 2, "options",
                    "segment_bytes batch_bytes seed covered start read_ahead ");
    read_ahead = field_number (&table, "read_ahead", 0, UINT32_MAX);
    options.covered = field_number (&table, "covered", 0, RAFT_INDEX_MAX);
    options.segment_bytes
      = field_number (&table, "segment_bytes", 0, UINT32_MAX);
    options.batch_bytes = field_number (&table, "batch_bytes", 0, UINT32_MAX);
    options.seed = field_number (&table, "seed", 1, RAFT_INDEX_MAX);
    options.start = field_number (&table, "start", 0, RAFT_INDEX_MAX);
  }
  self = lua_newuserdata (L, sizeof *self);
  memset (self, 0, sizeof *self);
  luaL_getmetatable (L, LOG);
  lua_setmetatable (L, -2);
  lua_pushvalue (L, 1);
  self->disk = luaL_ref (L, LUA_REGISTRYINDEX);
  test_log_begin (&self->log, disk->disk, &options);
  self->log.options.fs = probe_disk_port (disk);
  self->log.options.fs->read_ahead_bytes = read_ahead;
  self->is_begun = true;
  return 1;
}

static int log_free (lua_State *L) {
  struct probe_log *self = luaL_checkudata (L, 1, LOG);
  size_t leaked = 0;
  if (self->is_begun) {
    self->is_begun = false;
    leaked = test_log_end (&self->log);
    luaL_unref (L, LUA_REGISTRYINDEX, self->disk);
  }
  lua_pushnumber (L, (lua_Number)leaked);
  return 1;
}

/* ---- opening ----------------------------------------------------------- */

static int push_status (lua_State *L, int status, const char *text) {
  lua_pushstring (L, raft_error_name (status));
  lua_pushstring (L, text);
  return 2;
}

static struct raft_slice check_bytes (lua_State *L, int index) {
  size_t size;
  const char *bytes = luaL_checklstring (L, index, &size);
  return raft_slice_borrowed (bytes, size);
}

static int log_init (lua_State *L) {
  struct test_log *log = check (L);
  int status = test_log_init (log, check_bytes (L, 2));
  if (status != RAFT_OK) {
    return push_status (L, status, "");
  }
  sim_disk_drain (log->disk);
  if (!log->init_done) {
    return push_status (L, RAFT_EUNKNOWN, "done was not called");
  }
  return push_status (L, log->init_status, log->detail.text);
}

static int log_begin_open (lua_State *L) {
  struct test_log *log = check (L);
  return push_status (L, test_log_open (log), "");
}

static int log_open (lua_State *L) {
  struct test_log *log = check (L);
  int status = test_log_open (log);
  if (status != RAFT_OK) {
    return push_status (L, status, "");
  }
  sim_disk_drain (log->disk);
  if (!log->has_opened) {
    return push_status (L, RAFT_EUNKNOWN, "opened was not called");
  }
  return push_status (L, log->open_status, log->detail.text);
}

static void push_peers (lua_State *L, const struct test_log *log) {
  lua_newtable (L);
  for (uint32_t i = 0; i < log->peer_count; i++) {
    lua_createtable (L, 0, 2);
    field_set_number (L, "member", log->peers[i].member);
    field_set_bits (L, "incarnation", log->peers[i].incarnation);
    lua_rawseti (L, -2, (int)i + 1);
  }
  lua_setfield (L, -2, "peers");
}

static void push_runs (lua_State *L, const struct test_log *log) {
  lua_newtable (L);
  for (uint32_t i = 0; i < log->run_count; i++) {
    lua_createtable (L, 0, 2);
    field_set_number (L, "first", log->runs[i].first);
    field_set_number (L, "term", log->runs[i].term);
    lua_rawseti (L, -2, (int)i + 1);
  }
  lua_setfield (L, -2, "runs");
}

static int log_opened (lua_State *L) {
  struct test_log *log = check (L);
  if (!log->has_opened) {
    lua_pushnil (L);
    return 1;
  }
  lua_createtable (L, 0, 12);
  field_set_string (L, "status", raft_error_name (log->open_status));
  field_set_number (L, "term", log->term);
  field_set_number (L, "vote", log->vote);
  field_set_number (L, "base", log->base_index);
  field_set_number (L, "last", log->last_index);
  field_set_number (L, "time", log->last_time);
  field_set_number (L, "configuration", log->configuration_index);
  field_set_number (L, "bytes", log->bytes);
  field_set_number (L, "member", log->identity.member);
  field_set_bits (L, "cluster", log->identity.cluster);
  field_set_bits (L, "incarnation", log->identity.incarnation);
  push_peers (L, log);
  push_runs (L, log);
  return 1;
}

static int log_events (lua_State *L) {
  struct test_log *log = check (L);
  lua_createtable (L, 0, 8);
  field_set_number (L, "durable", log->durable);
  field_set_number (L, "durable_calls", log->durable_calls);
  field_set_boolean (L, "full", log->is_full);
  field_set_number (L, "full_calls", log->full_calls);
  field_set_number (L, "voted", log->voted);
  field_set_boolean (L, "closed", log->has_closed);
  if (log->has_failed) {
    field_set_string (L, "failed", raft_error_name (log->fail_status));
    field_set_string (L, "text", log->detail.text);
  }
  return 1;
}

/* ---- writing ----------------------------------------------------------- */

static uint32_t read_entries (lua_State *L, struct test_log *log,
                              struct raft_slice *slices) {
  uint32_t count = 0;
  lua_getfield (L, 2, "entries");
  if (lua_istable (L, -1)) {
    count = (uint32_t)lua_rawlen (L, -1);
    luaL_argcheck (L, count <= ENTRIES_MAX, 2, "too many entries");
    for (uint32_t i = 0; i < count; i++) {
      size_t size;
      const char *bytes;
      struct raft_memory *memory = &raft_memory_plain;
      lua_rawgeti (L, -1, (int)i + 1);
      bytes = lua_tolstring (L, -1, &size);
      if (raft_slice_copy (memory, bytes, size, &slices[i]) != RAFT_OK) {
        luaL_error (L, "out of memory");
      }
      lua_pop (L, 1);
    }
  }
  lua_pop (L, 1);
  (void)log;
  return count;
}

static int log_persist (lua_State *L) {
  struct test_log *log = check_open (L);
  struct field_table table
    = field_open (L, 2, "write", "ticket term vote first entries reset ");
  struct raft_slice *slices = lua_newuserdata (L, ENTRIES_MAX
                                                    * sizeof *slices);
  struct wal_write write;
  int status;
  memset (&write, 0, sizeof write);
  write.ticket = field_required (&table, "ticket", RAFT_INDEX_MAX);
  write.term = field_required (&table, "term", RAFT_INDEX_MAX);
  write.vote = field_number (&table, "vote", 0, RAFT_INDEX_MAX);
  write.first = field_number (&table, "first", 0, RAFT_INDEX_MAX);
  write.is_reset = field_boolean (&table, "reset");
  write.count = read_entries (L, log, slices);
  write.entries = slices;
  status = wal_persist (log->wal, &write);
  for (uint32_t i = 0; i < write.count; i++) {
    raft_slice_release (&slices[i]);
  }
  lua_pushstring (L, raft_error_name (status));
  return 1;
}

static int log_persist_peer (lua_State *L) {
  struct test_log *log = check_open (L);
  struct wal_peer peer;
  uint64_t ticket = (uint64_t)luaL_checknumber (L, 2);
  peer.member = (raft_id)luaL_checknumber (L, 3);
  peer.incarnation = (uint64_t)luaL_checknumber (L, 4);
  lua_pushstring (L, raft_error_name (wal_persist_peer (log->wal, ticket,
                                                        &peer)));
  return 1;
}

/* ---- positions --------------------------------------------------------- */

static struct wal_position check_position (lua_State *L, int index) {
  struct wal_position position;
  position.start = (uint64_t)luaL_checknumber (L, index);
  position.batch = (uint64_t)luaL_checknumber (L, index + 1);
  return position;
}

static int push_position (lua_State *L, struct wal_position position) {
  lua_pushnumber (L, (lua_Number)position.start);
  lua_pushnumber (L, (lua_Number)position.batch);
  return 2;
}

static int log_position (lua_State *L) {
  return push_position (L, wal_position (check_open (L)->wal));
}

static int log_noted (lua_State *L) {
  struct test_log *log = check_open (L);
  return push_position (L, wal_noted (log->wal,
                                      (raft_id)luaL_checknumber (L, 2)));
}

static int log_has_position (lua_State *L) {
  struct wal_position position = check_position (L, 2);
  lua_pushboolean (L, wal_has_position (check_open (L)->wal, &position));
  return 1;
}

static int log_note (lua_State *L) {
  struct wal_position position = check_position (L, 3);
  wal_note (check_open (L)->wal, (raft_id)luaL_checknumber (L, 2), &position);
  return 0;
}

static int log_retire (lua_State *L) {
  struct wal_position position = check_position (L, 3);
  int status = wal_retire (check_open (L)->wal,
                           (raft_id)luaL_checknumber (L, 2), &position);
  lua_pushstring (L, raft_error_name (status));
  return 1;
}

static int log_forget_peer (lua_State *L) {
  wal_forget_peer (check_open (L)->wal, (raft_id)luaL_checknumber (L, 2));
  return 0;
}

static int log_compact (lua_State *L) {
  wal_compact (check_open (L)->wal, (raft_index)luaL_checknumber (L, 2));
  return 0;
}

/* ---- reading ----------------------------------------------------------- */

static void on_load_done (struct wal_load *load) {
  ((struct test_log *)load->owner)->load_done = true;
}

static void begin_read (lua_State *L, struct test_log *log,
                        struct wal_load *load) {
  memset (load, 0, sizeof *load);
  load->first = (raft_index)luaL_checknumber (L, 2);
  load->count = (uint32_t)luaL_checkinteger (L, 3);
  load->done = on_load_done;
  load->owner = log;
  load->max_bytes = UINT64_MAX;
  log->load_done = false;
}

/* log:close_in_read (first, count, steps): starts a read, and closes the log
** after 'steps' disk requests. Returns whether the read completed, and its
** status. */
static int log_close_in_read (lua_State *L) {
  struct test_log *log = check_open (L);
  struct wal_load load;
  lua_Integer steps = luaL_checkinteger (L, 4);
  begin_read (L, log, &load);
  wal_read (log->wal, &load);
  while (steps > 0 && sim_disk_step (log->disk)) {
    steps--;
  }
  test_log_close (log);
  lua_pushboolean (L, log->load_done);
  lua_pushstring (L, raft_error_name (load.status));
  wal_load_free (&load);
  return 2;
}

static int log_read (lua_State *L) {
  struct test_log *log = check_open (L);
  struct wal_load load;
  begin_read (L, log, &load);
  load.max_bytes = (uint64_t)luaL_optnumber (L, 4, 1e15);
  wal_read (log->wal, &load);
  luaL_argcheck (L, !log->load_done, 1, "done was called by wal_read");
  while (!log->load_done && sim_disk_step (log->disk)) {
  }
  lua_pushstring (L, raft_error_name (load.status));
  if (load.status != RAFT_OK) {
    lua_pushstring (L, load.detail.text);
    return 2;
  }
  lua_createtable (L, (int)load.loaded, 0);
  for (uint32_t i = 0; i < load.loaded; i++) {
    lua_pushlstring (L, (const char *)load.entries[i].data,
                     load.entries[i].size);
    lua_rawseti (L, -2, (int)i + 1);
  }
  wal_load_free (&load);
  return 2;
}

/* ---- time and closing -------------------------------------------------- */

static int log_rest (lua_State *L) {
  test_log_write_mark (check_open (L));
  return 0;
}

static int log_pass (lua_State *L) {
  struct test_log *log = check_open (L);
  log->now += (raft_time)luaL_checknumber (L, 2);
  wal_on_time (log->wal);
  sim_disk_drain (log->disk);
  return 0;
}

static int log_deadline (lua_State *L) {
  struct test_log *log = check_open (L);
  raft_time deadline = wal_deadline (log->wal);
  if (deadline == RAFT_TIME_MAX) {
    lua_pushnil (L);
  } else {
    lua_pushnumber (L, (lua_Number)deadline - (lua_Number)log->now);
  }
  return 1;
}

static int log_close (lua_State *L) {
  test_log_close (check_open (L));
  return 0;
}

static int log_status (lua_State *L) {
  struct test_log *log = check_open (L);
  struct wal_status status;
  wal_get_status (log->wal, &status);
  lua_createtable (L, 0, 8);
  field_set_number (L, "bytes", status.bytes);
  field_set_number (L, "segments", status.segments);
  field_set_number (L, "syncs", status.syncs);
  field_set_number (L, "synced_bytes", status.synced_bytes);
  field_set_boolean (L, "full", status.full);
  field_set_boolean (L, "is_syncing", status.sync_started != 0);
  lua_newtable (L);
  for (int i = 0; i < 16; i++) {
    lua_pushnumber (L, (lua_Number)status.batch_records[i]);
    lua_rawseti (L, -2, i);
  }
  lua_setfield (L, -2, "batch_records");
  return 1;
}

static int log_fail_allocation (lua_State *L) {
  struct test_log *log = check (L);
  lua_Integer nth = luaL_checkinteger (L, 2);
  log->arena.fail_at = nth > 0 ? log->arena.calls + (uint64_t)nth : 0;
  log->arena.fail_count = (uint64_t)luaL_optinteger (L, 3, 1);
  return 0;
}

static int log_allocations (lua_State *L) {
  struct test_log *log = check (L);
  lua_pushnumber (L, (lua_Number)log->arena.calls);
  lua_pushnumber (L, (lua_Number)log->arena.bytes);
  return 2;
}

/* log:peak () returns the largest number of bytes in use at once. */
static int log_peak (lua_State *L) {
  lua_pushnumber (L, (lua_Number)check (L)->arena.peak);
  return 1;
}

static const luaL_Reg methods[] = {
  { "init", log_init },
  { "open", log_open },
  { "begin_open", log_begin_open },
  { "told", log_opened },
  { "events", log_events },
  { "persist", log_persist },
  { "persist_peer", log_persist_peer },
  { "position", log_position },
  { "noted", log_noted },
  { "has_position", log_has_position },
  { "note", log_note },
  { "retire", log_retire },
  { "forget_peer", log_forget_peer },
  { "compact", log_compact },
  { "read", log_read },
  { "close_in_read", log_close_in_read },
  { "rest", log_rest },
  { "pass", log_pass },
  { "deadline", log_deadline },
  { "close", log_close },
  { "status", log_status },
  { "fail_allocation", log_fail_allocation },
  { "allocations", log_allocations },
  { "peak", log_peak },
  { "free", log_free },
  { "__gc", log_free },
  { NULL, NULL }
};

static const luaL_Reg functions[] = { { "wal_log", log_new },
                                      { NULL, NULL } };

void raft_probe_log (lua_State *L) {
  if (luaL_newmetatable (L, LOG)) {
    luaL_setfuncs (L, methods, 0);
    lua_pushvalue (L, -1);
    lua_setfield (L, -2, "__index");
  }
  lua_pop (L, 1);
  luaL_setfuncs (L, functions, 0);
}
