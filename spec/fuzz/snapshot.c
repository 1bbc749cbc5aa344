/* SPDX-License-Identifier: MIT
**
** snapshot.c - libFuzzer target for the decoder of the session table (client
** sessions and idempotency keys) that snapshots and backups contain.
**
** The first byte chooses the stored format, and the size of the chunks in which
** the decoder receives the other bytes. If those bytes are a valid session
** table, encoding that table and decoding the result must give an equal
** table. */

#include "base/panic.h"
#include "session/admit.h"
#include "session/contents.h"

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size);

static bool decode (struct session_table *table, struct wire_view bytes,
                    uint8_t choice) {
  struct session_reader reader = { .is_format_2 = (choice & 1) != 0 };
  struct wire_cursor cursor = { bytes.data, 0, 0 };
  bool is_whole = false;
  int status = RAFT_OK;
  while (status == RAFT_OK && !is_whole && cursor.size < bytes.size) {
    cursor.size += 1u + choice / 2u;
    cursor.size = cursor.size < bytes.size ? cursor.size : bytes.size;
    status = session_decode (table, &reader, &cursor,
                             cursor.size < bytes.size, &is_whole);
  }
  return is_whole;
}

static void copy_and_compare (const struct session_table *table,
                              uint8_t choice) {
  struct session_meta_writer writer;
  struct session_table copy;
  struct wire_view bytes;
  session_meta_writer_init (&writer, table->memory);
  writer.sessions.is_format_2 = (choice & 1) != 0;
  writer.sessions.has_clock = (choice & 2) != 0;
  raft_assert (session_encode (table, &writer) == RAFT_OK);
  while (!session_is_encoded (&writer)) {
    raft_assert (session_encode_more (&writer) == RAFT_OK);
  }
  bytes = (struct wire_view){ writer.bytes.data, writer.bytes.size };
  session_table_init (&copy, table->memory, &table->bounds);
  raft_assert (decode (&copy, bytes, choice));
  raft_assert (session_admit_hash (&copy, 0) == session_admit_hash (table, 0)
               && copy.bytes == table->bytes);
  raft_assert (copy.keys.bytes == table->keys.bytes);
  session_table_free (&copy);
  session_meta_writer_free (&writer);
}

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size) {
  struct session_bounds bounds
    = { 1000, RAFT_MIB, RAFT_MIB, RAFT_SECOND, false };
  struct session_table table;
  struct raft_arena arena;
  /* Skip large inputs. Their session table could hold a command's result of
  ** SNAPSHOT_SHARED bytes or more. The encoder only references such a result,
  ** so its output buffer would be incomplete. */
  if (size == 0 || size > SNAPSHOT_SHARED) {
    return 0;
  }
  raft_arena_init (&arena);
  session_table_init (&table, &arena.memory, &bounds);
  if (decode (&table, (struct wire_view){ data + 1, size - 1 }, data[0])) {
    copy_and_compare (&table, data[0]);
  }
  session_table_free (&table);
  raft_assert (arena.bytes == 0);
  return 0;
}
