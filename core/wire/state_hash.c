/* SPDX-License-Identifier: MIT
**
** state_hash.c - decodes the message with the hash of a state. */

#include "wire/state_hash.h"

#include "wire/message.h"

int wire_state_read (struct wire_cursor *cursor, struct wire_message *message,
                     struct raft_detail *detail) {
  struct wire_state_hash *hash = &message->state_hash;
  message->is_state_hash = true;
  hash->term = message->message.term;
  hash->restored = 0;
  if (wire_cursor_unsigned (cursor, RAFT_INDEX_MAX, &hash->index) != RAFT_OK
      || wire_cursor_unsigned (cursor, UINT64_MAX, &hash->hash) != RAFT_OK
      || wire_cursor_unsigned (cursor, UINT64_MAX, &hash->code) != RAFT_OK
      || wire_cursor_unsigned (cursor, UINT8_MAX, &hash->evidence) != RAFT_OK
      || wire_cursor_boolean (cursor, &hash->differs) != RAFT_OK
      || (cursor->at < cursor->size
          && (wire_cursor_unsigned (cursor, UINT64_MAX, &hash->restored)
                != RAFT_OK
              || hash->restored == 0))) {
    return raft_fail (detail, RAFT_EMALFORMED, "message: expected a state hash "
                      "of four numbers, a boolean and an optional number");
  }
  return RAFT_OK;
}
