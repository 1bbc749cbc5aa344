/* SPDX-License-Identifier: MIT
**
** log_bytes.c - lets specs encode and parse the file format of core/wal.
**
** probe.wal_entry encodes a log entry, probe.wal_scan parses a segment file,
** and probe.wal_seal_head recomputes the checksum of a file header. The table
** probe.wal_format holds the constants of wal/record.h. */

#include <string.h>

#include "base/bytes.h"
#include "base/checksum.h"
#include "bindings/value/field.h"
#include "wal/record.h"
#include "wal/snapshot/format.h"
#include "wire/entry.h"

void raft_probe_log_bytes (lua_State *L);

static int log_entry (lua_State *L) {
  struct wire_entry entry;
  size_t size = 0;
  const char *payload;
  uint8_t *bytes;
  struct field_table table
    = field_open (L, 1, "entry", "index term kind time payload format ");
  memset (&entry, 0, sizeof entry);
  entry.kind = (uint8_t)field_number (&table, "kind", RAFT_ENTRY_COMMAND,
                                      255);
  entry.index = field_required (&table, "index", RAFT_INDEX_MAX);
  entry.term = field_required (&table, "term", RAFT_INDEX_MAX);
  entry.time = field_number (&table, "time", 0, RAFT_TIME_MAX);
  lua_getfield (L, 1, "payload");
  payload = luaL_optlstring (L, -1, "", &size);
  entry.payload = (const uint8_t *)payload;
  entry.payload_size = (uint32_t)size;
  entry.payload_checksum = raft_checksum (payload, size, 0);
  entry.is_compact = field_number (&table, "format", 1, 2) == 2;
  bytes = lua_newuserdata (L, WIRE_ENTRY_HEAD + WIRE_ENTRY_SLACK + size);
  lua_pushlstring (L, (const char *)bytes, wire_entry_encode (&entry, bytes));
  return 1;
}

static void push_records (lua_State *L, const uint8_t *data,
                          const struct wal_batch_head *head) {
  lua_createtable (L, (int)head->record_count, 0);
  for (uint32_t i = 0; i < head->record_count; i++) {
    struct wal_record record;
    wal_record_decode (data + WAL_BATCH_HEAD + (size_t)i * WAL_RECORD_HEAD,
                       &record);
    lua_createtable (L, 0, 4);
    field_set_number (L, "kind", record.kind);
    field_set_number (L, "size", record.size);
    field_set_bits (L, "a", record.a);
    field_set_bits (L, "b", record.b);
    lua_rawseti (L, -2, (int)i + 1);
  }
  lua_setfield (L, -2, "records");
}

static void push_batch (lua_State *L, const struct wal_bytes *bytes,
                        uint64_t at, const struct wal_batch_head *head) {
  lua_createtable (L, 0, 6);
  field_set_number (L, "offset", at);
  field_set_number (L, "size", head->size);
  field_set_number (L, "number", head->number);
  field_set_number (L, "term", head->term);
  field_set_number (L, "vote", head->vote);
  push_records (L, bytes->data + at, head);
}

/* Implements wal_scan. Returns the header fields of a segment, and its batches
** up to the first invalid one. */
static int log_scan (lua_State *L) {
  struct wal_segment_head segment;
  struct wal_bytes bytes;
  struct raft_detail detail;
  uint64_t at = WAL_SECTOR;
  int count = 0;
  int status;
  memset (&bytes, 0, sizeof bytes);
  bytes.data = (const uint8_t *)luaL_checklstring (L, 1, &bytes.size);
  status = wal_segment_head_decode (bytes.data, bytes.size, "it", &segment,
                                    &detail);
  if (status != RAFT_OK) {
    lua_pushnil (L);
    lua_pushstring (L, detail.text);
    lua_pushstring (L, raft_error_name (status));
    return 3;
  }
  bytes.salt = segment.salt;
  lua_createtable (L, 0, 8);
  field_set_number (L, "segment", segment.number);
  field_set_number (L, "size", segment.size);
  field_set_number (L, "member", segment.identity.member);
  field_set_bits (L, "cluster", segment.identity.cluster);
  field_set_bits (L, "incarnation", segment.identity.incarnation);
  field_set_bits (L, "salt", segment.salt);
  lua_newtable (L);
  for (;;) {
    struct wal_batch_head head;
    if (!wal_batch_head_decode (&bytes, at, &head)
        || wal_batch_check (&bytes, at, &head) != NULL) {
      break;
    }
    count++;
    push_batch (L, &bytes, at, &head);
    lua_rawseti (L, -2, count);
    at += head.size;
  }
  lua_setfield (L, -2, "batches");
  field_set_number (L, "end", at);
  return 1;
}

/* Recomputes the checksum of a segment header that a spec has changed. With a
** second argument, the bytes are a snapshot header. */
static int log_seal_head (lua_State *L) {
  size_t size;
  const char *bytes = luaL_checklstring (L, 1, &size);
  bool is_snapshot = lua_toboolean (L, 2) != 0;
  uint8_t *copy = lua_newuserdata (L, size);
  uint64_t sum;
  luaL_argcheck (L, size >= WAL_SECTOR, 1, "shorter than a head");
  memcpy (copy, bytes, size);
  sum = raft_checksum (copy, WAL_SECTOR - 8,
                       is_snapshot ? WAL_SNAPSHOT_SALT : WAL_HEAD_SALT);
  for (int i = 0; i < 8; i++) {
    copy[WAL_SECTOR - 8 + i] = (uint8_t)(sum >> 8 * i);
  }
  lua_pushlstring (L, (const char *)copy, size);
  return 1;
}

/* wal_seal_batch (bytes, offset) recomputes the checksums of the headers of the
** batch at that offset of a segment, after a spec has changed them. */
static int log_seal_batch (lua_State *L) {
  size_t size;
  const char *bytes = luaL_checklstring (L, 1, &size);
  size_t at = (size_t)luaL_checkinteger (L, 2), records;
  uint8_t *copy = lua_newuserdata (L, size), *head = copy + at;
  uint64_t salt;
  luaL_argcheck (L, at < size && size - at >= WAL_SECTOR, 2, "no batch");
  memcpy (copy, bytes, size);
  records = (size_t)raft_load_u32 (head + 32) * WAL_RECORD_HEAD;
  luaL_argcheck (L, records <= size - at - WAL_BATCH_HEAD, 2, "no batch");
  salt = wal_batch_salt (raft_load_u64 (copy + 56), raft_load_u64 (head + 8),
                         at);
  raft_store_u64 (head + 40,
                  raft_checksum (head + WAL_BATCH_HEAD, records, salt));
  raft_store_u64 (head + 56, raft_checksum (head, 56, salt));
  lua_pushlstring (L, (const char *)copy, size);
  return 1;
}

static void push_format (lua_State *L) {
  lua_createtable (L, 0, 8);
  field_set_number (L, "sector", WAL_SECTOR);
  field_set_number (L, "version", WAL_FORMAT_VERSION);
  field_set_number (L, "batch_head", WAL_BATCH_HEAD);
  field_set_number (L, "record_head", WAL_RECORD_HEAD);
  field_set_number (L, "checkpoint", WAL_CHECKPOINT);
  field_set_number (L, "peer", WAL_PEER);
  field_set_number (L, "configuration", WAL_CONFIGURATION);
  field_set_number (L, "truncate", WAL_TRUNCATE);
  field_set_number (L, "entry", WAL_ENTRY);
}

static const luaL_Reg functions[] = { { "wal_entry", log_entry },
                                      { "wal_scan", log_scan },
                                      { "wal_seal_head", log_seal_head },
                                      { "wal_seal_batch", log_seal_batch },
                                      { NULL, NULL } };

void raft_probe_log_bytes (lua_State *L) {
  luaL_setfuncs (L, functions, 0);
  push_format (L);
  lua_setfield (L, -2, "wal_format");
}
