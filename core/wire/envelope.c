/* SPDX-License-Identifier: MIT
**
** envelope.c - decodes the fields around the body of a message. */

#include "wire/envelope.h"

#include <string.h>

#include "base/bytes.h"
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
  /* Slow path: MessagePack also allows longer encodings of [2, "raft", …]. */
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

/* Reads the fields up to the end of the body, in any valid encoding. */
__attribute__ ((noinline))
static bool read_head (struct wire_cursor *cursor, uint32_t *count,
                       struct wire_envelope *envelope) {
  return wire_cursor_array (cursor, count) == RAFT_OK
    && wire_cursor_unsigned (cursor, UINT64_MAX, &envelope->checksum) == RAFT_OK
    && wire_cursor_unsigned (cursor, UINT64_MAX, &envelope->group) == RAFT_OK
    && wire_cursor_unsigned (cursor, RAFT_INDEX_MAX, &envelope->from) == RAFT_OK
    && wire_cursor_unsigned (cursor, RAFT_INDEX_MAX, &envelope->to) == RAFT_OK
    && wire_cursor_string (cursor, &envelope->body) == RAFT_OK;
}

#define USUAL_HEAD_BYTES 18

/* The fast path of read_head. It accepts only the layout that message_encode.c
** writes if 'group', 'from' and 'to' are below 128, and returns false for any
** other. In that layout the fields have fixed offsets:
**
**   0         1     2         10     11    12  13    14    18
**   fixarray  0xcf  checksum  group  from  to  0xc6  size  body */
static bool read_usual_head (struct wire_cursor *cursor, uint32_t *count,
                             struct wire_envelope *envelope) {
  const uint8_t *data = cursor->data;
  size_t size;
  if (cursor->size < USUAL_HEAD_BYTES || (data[0] & 0xf0) != 0x90
      || data[1] != 0xcf
      || (raft_load_big_u32 (data + 10) & 0x808080ff) != 0xc6) {
    return false;
  }
  size = raft_load_big_u32 (data + 14);
  if (size > cursor->size - USUAL_HEAD_BYTES) {
    return false;
  }
  *count = data[0] & 0x0f;
  envelope->checksum = raft_load_big_u64 (data + 2);
  envelope->group = data[10];
  envelope->from = data[11];
  envelope->to = data[12];
  envelope->body = (struct wire_view){ data + USUAL_HEAD_BYTES, size };
  cursor->at = USUAL_HEAD_BYTES + size;
  return true;
}

int wire_envelope_decode (struct wire_view params,
                          struct wire_envelope *envelope) {
  struct wire_cursor cursor = { params.data, params.size, 0 };
  uint32_t count = 0;
  bool is_valid = (read_usual_head (&cursor, &count, envelope)
                   || read_head (&cursor, &count, envelope))
    && envelope->from != RAFT_ID_NONE && envelope->to != RAFT_ID_NONE
    && read_position (&cursor, count, envelope) && cursor.at == params.size;
  return is_valid ? RAFT_OK : RAFT_EMALFORMED;
}
