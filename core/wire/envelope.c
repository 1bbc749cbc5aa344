/* SPDX-License-Identifier: MIT
**
** envelope.c - decodes the fields around the body of a message. */

#include "wire/envelope.h"

#include <string.h>

#include "wire/message.h"
#include "wire/value.h"

int wire_envelope_find (const uint8_t *data, size_t size,
                        struct wire_view *params) {
  struct wire_rpc rpc;
  if (size > WIRE_ENVELOPE_PREFIX_BYTES
      && memcmp (data, WIRE_ENVELOPE_PREFIX, WIRE_ENVELOPE_PREFIX_BYTES) == 0) {
    params->data = data + WIRE_ENVELOPE_PREFIX_BYTES;
    params->size = size - WIRE_ENVELOPE_PREFIX_BYTES;
    return RAFT_OK;
  }
  /* MessagePack also allows longer encodings of the prefix. */
  if (wire_rpc_decode (data, size, &rpc) != RAFT_OK
      || rpc.type != WIRE_NOTIFICATION
      || rpc.method.size != sizeof WIRE_MESSAGE_METHOD - 1
      || memcmp (rpc.method.data, WIRE_MESSAGE_METHOD, rpc.method.size) != 0) {
    return RAFT_EMALFORMED;
  }
  *params = rpc.params;
  return RAFT_OK;
}

/* Reads the two optional numbers after the body, which identify the last log
** batch that the sender has synced. */
static bool read_position (struct wire_cursor *cursor, uint32_t count,
                           struct wire_envelope *envelope) {
  envelope->start = 0;
  envelope->batch = 0;
  return count == 5
         || (count == 7
             && wire_cursor_unsigned (cursor, UINT64_MAX, &envelope->start)
                  == RAFT_OK
             && wire_cursor_unsigned (cursor, RAFT_INDEX_MAX, &envelope->batch)
                  == RAFT_OK
             && envelope->start != 0);
}

static bool read_id (struct wire_cursor *cursor, raft_id *id) {
  return wire_cursor_unsigned (cursor, RAFT_INDEX_MAX, id) == RAFT_OK
         && *id != RAFT_ID_NONE;
}

int wire_envelope_decode (struct wire_view params,
                          struct wire_envelope *envelope) {
  struct wire_cursor cursor = { params.data, params.size, 0 };
  uint32_t count = 0;
  bool is_valid = wire_cursor_array (&cursor, &count) == RAFT_OK
    && wire_cursor_unsigned (&cursor, UINT64_MAX, &envelope->checksum)
         == RAFT_OK
    && wire_cursor_unsigned (&cursor, UINT64_MAX, &envelope->group) == RAFT_OK
    && read_id (&cursor, &envelope->from) && read_id (&cursor, &envelope->to)
    && wire_cursor_string (&cursor, &envelope->body) == RAFT_OK
    && read_position (&cursor, count, envelope) && cursor.at == params.size;
  return is_valid ? RAFT_OK : RAFT_EMALFORMED;
}
