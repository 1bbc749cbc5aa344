/* SPDX-License-Identifier: MIT
**
** codec.c - libFuzzer target: the decoders of core/wire and the Lua codec.
**
** If an input has only one valid encoding, decoding and re-encoding it must
** reproduce its bytes. The data in spec/fixture makes a good initial corpus.
**
** The stage build-fuzz of scripts/test builds this target. To run it longer:
**
**   build/fuzz/fuzz_codec -max_total_time=60 */

#include <stdlib.h>
#include <string.h>

#include "base/access.h"
#include "base/panic.h"
#include "bindings/compat.h"
#include "bindings/value/value.h"
#include "wal/walk.h"
#include "wire/configuration.h"
#include "wire/entry.h"
#include "wire/greeting.h"
#include "wire/refusal.h"
#include "wire/machine_version.h"
#include "wire/message.h"
#include "wire/value.h"

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size);

static bool is_same (const struct raft_buffer *buffer,
                     struct wire_view view) {
  return buffer->size == view.size
         && memcmp (buffer->data, view.data, view.size) == 0;
}

static void try_value (struct wire_view view) {
  static lua_State *L;
  struct raft_detail detail;
  struct raft_buffer out;
  bool canonical;
  if (L == NULL) {
    L = luaL_newstate ();
    raft_assert (L != NULL);
  }
  canonical = wire_value_check_canonical (view.data, view.size,
                                          &detail) == RAFT_OK;
  if (binding_value_decode (L, view.data, view.size, &detail) == RAFT_OK) {
    raft_buffer_init (&out, &raft_memory_plain);
    raft_assert (binding_value_encode (L, -1, &out, &detail) == RAFT_OK);
    raft_assert (wire_value_check_canonical (out.data, out.size,
                                             &detail) == RAFT_OK);
    raft_assert (canonical == is_same (&out, view));
    raft_buffer_free (&out);
  }
  lua_settop (L, 0);
}

static void try_configuration (struct wire_view view) {
  struct wire_configuration value;
  struct raft_configuration sets;
  struct raft_detail detail;
  struct raft_buffer out;
  if (wire_configuration_decode (view, &value, &detail) == RAFT_OK) {
    wire_configuration_to_engine (&value, &sets);
    raft_assert (sets.voters.count > 0);
    raft_buffer_init (&out, &raft_memory_plain);
    raft_assert (wire_configuration_encode (&out, &value) == RAFT_OK);
    raft_assert (is_same (&out, view));
    raft_buffer_free (&out);
  }
}

static void try_entry (struct wire_view view) {
  struct wire_entry entry;
  if (wire_entry_decode (view.data, view.size, &entry) == RAFT_OK) {
    size_t size = entry.size;
    uint8_t *bytes = malloc (size);
    raft_assert (bytes != NULL);
    raft_assert (size < wire_entry_weight (&entry) + WIRE_ENTRY_SLACK);
    raft_assert (wire_entry_encode (&entry, bytes) == size);
    raft_assert (memcmp (bytes, view.data, size) == 0);
    (void)wire_entry_is_intact (&entry);
    free (bytes);
  }
}

/* Parses the input as an ENTRIES record of the log. The input's first byte is
** the entry count, and the rest is the record's body. */
static void try_run (struct wire_view view) {
  size_t heads = WAL_BATCH_HEAD + WAL_RECORD_HEAD, walked = 0;
  struct wal_batch_head head = { .record_count = 1 };
  struct wal_record run = { .kind = WAL_ENTRIES };
  struct wal_walk walk;
  uint8_t *batch;
  if (view.size == 0) {
    return;
  }
  run.b = view.data[0];
  run.size = (uint32_t)view.size - 1;
  batch = malloc (heads + run.size);
  raft_assert (batch != NULL);
  wal_record_encode (&run, batch + WAL_BATCH_HEAD);
  memcpy (batch + heads, view.data + 1, run.size);
  wal_walk_begin (&walk, &head, batch);
  while (wal_walk_next (&walk)) {
    raft_assert (walk.body == batch + heads + walked);
    walked += walk.record.size;
  }
  raft_assert (walked == run.size);
  raft_assert (walk.record.kind == WAL_ENTRIES || walk.record.a + 1 == run.b);
  free (batch);
}

/* Decodes the input as a stream of forwarded records. */
static void try_records (struct wire_view view) {
  struct wire_record record, again;
  struct raft_buffer out;
  size_t size, size_again;
  raft_buffer_init (&out, &raft_memory_plain);
  while (wire_record_decode (view, RAFT_MIB, &record, &size) == RAFT_OK
         && size > 0) {
    out.size = 0;
    raft_assert (size <= view.size && record.name.size < RAFT_CLIENT_NAME_MAX);
    raft_assert (wire_record_encode (&out, &record) == RAFT_OK);
    raft_assert (wire_record_decode ((struct wire_view){ out.data, out.size },
                                     RAFT_MIB, &again, &size_again) == RAFT_OK);
    raft_assert (size_again == size && again.kind == record.kind
                 && again.connection == record.connection
                 && again.id == record.id
                 && memcmp (again.body.data, record.body.data,
                            record.body.size) == 0);
    view = (struct wire_view){ view.data + size, view.size - size };
  }
  raft_buffer_free (&out);
}

/* Decodes a message body. This function adds the correct checksum, which the
** fuzzer could not guess. */
static void try_body (struct wire_view body) {
  static struct wire_message_scratch room;
  struct wire_message message;
  struct raft_detail detail;
  struct raft_buffer params;
  struct wire_view view;
  if (room.memory == NULL) {
    wire_message_scratch_init (&room, &raft_memory_plain);
  }
  raft_buffer_init (&params, &raft_memory_plain);
  raft_assert (wire_value_array (&params, 5) == RAFT_OK);
  raft_assert (wire_value_unsigned (
    &params, wire_message_checksum (7, 1, 2, body)) == RAFT_OK);
  raft_assert (wire_value_unsigned (&params, 7) == RAFT_OK);
  raft_assert (wire_value_unsigned (&params, 1) == RAFT_OK);
  raft_assert (wire_value_unsigned (&params, 2) == RAFT_OK);
  raft_assert (wire_value_binary (&params, body.data, body.size) == RAFT_OK);
  view.data = params.data;
  view.size = params.size;
  if (wire_message_decode (view, &room, &message, &detail) == RAFT_OK) {
    raft_assert (message.from == 1 && message.to == 2 && message.group == 7);
    if (message.is_forward) {
      try_records (message.forward.bytes);
    }
  }
  raft_buffer_free (&params);
}

/* Decodes the input as a snapshot's list of machine versions. If that succeeds,
** the list must also decode after one more version is appended. */
static void try_versions (struct wire_view view) {
  struct wire_earlier_version added = { 1, 2, 3 };
  struct wire_machine_version version;
  struct wire_versions versions;
  struct wire_code code;
  struct raft_buffer out;
  (void)wire_code_decode (view, &code);
  (void)wire_machine_version_decode (view, &version);
  if (view.size == 0 || wire_versions_decode (view, &versions) != RAFT_OK) {
    return;
  }
  raft_buffer_init (&out, &raft_memory_plain);
  raft_assert (wire_versions_encode (&out, &versions, &added) == RAFT_OK);
  view = (struct wire_view){ out.data, out.size };
  raft_assert (wire_versions_decode (view, &versions) == RAFT_OK);
  added = wire_versions_earlier (&versions,
                                 wire_versions_earlier_count (&versions) - 1);
  raft_assert (added.hash == 3);
  raft_buffer_free (&out);
}

static void try_rpc (struct wire_view view) {
  struct wire_rpc rpc;
  struct wire_propose propose;
  struct wire_query query;
  struct wire_greeting greeting;
  struct wire_refusal refusal;
  struct raft_detail detail;
  struct wire_view address;
  raft_id leader;
  if (wire_rpc_decode (view.data, view.size, &rpc) != RAFT_OK) {
    return;
  }
  (void)wire_leader_detail_decode (rpc.detail, &leader, &address);
  (void)wire_propose_decode (rpc.params, &propose, &detail);
  (void)wire_query_decode (rpc.params, &query, &detail);
  (void)wire_greeting_decode (rpc.params, &greeting, &detail);
  (void)wire_refusal_decode (rpc.params, &refusal);
}

/* If the decoder for messages between members accepts the bytes, the general
** RPC decoder must accept them too, and find the same params. */
static void try_envelope (struct wire_view view) {
  struct wire_envelope envelope;
  struct wire_view params;
  struct wire_rpc rpc;
  if (wire_envelope_find (view.data, view.size, &params) == RAFT_OK
      && wire_envelope_decode (params, &envelope) == RAFT_OK) {
    raft_assert (wire_rpc_decode (view.data, view.size, &rpc) == RAFT_OK);
    raft_assert (rpc.params.data == params.data);
  }
}

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size) {
  struct wire_view view;
  if (size == 0) {
    return 0;
  }
  view.data = data + 1;
  view.size = size - 1;
  switch (data[0] % 5) {
    case 0: try_value (view); break;
    case 1: try_configuration (view); try_versions (view); break;
    case 2: try_entry (view); try_run (view); break;
    case 3: try_body (view); try_records (view); break;
    default: try_rpc (view); try_envelope (view);
  }
  return 0;
}
