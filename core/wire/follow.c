/* SPDX-License-Identifier: MIT
**
** follow.c - the cursor and the result of a followed query. */

#include "wire/follow.h"

#include "wire/value.h"

#define HASH_DIGITS 16
#define CURSOR_DIGITS 32

static bool read_hash (const char *text, uint64_t *hash) {
  for (size_t i = 0; i < HASH_DIGITS; i++) {
    if (text[i] >= '0' && text[i] <= '9') {
      *hash = *hash << 4 | (uint64_t)(text[i] - '0');
    } else if (text[i] >= 'a' && text[i] <= 'f') {
      *hash = *hash << 4 | (uint64_t)(text[i] - 'a' + 10);
    } else {
      return false;
    }
  }
  return true;
}

static void write_hash (char *text, uint64_t hash) {
  for (size_t i = 0; i < HASH_DIGITS; i++) {
    text[i] = "0123456789abcdef"[hash >> (60 - 4 * i) & 15];
  }
}

bool wire_follow_parse (const void *cursor, size_t size,
                        struct wire_follow *follow) {
  const char *text = cursor;
  *follow = (struct wire_follow){ .is_on = true };
  return size == 0
         || (size == CURSOR_DIGITS && read_hash (text, &follow->answer)
             && read_hash (text + HASH_DIGITS, &follow->origin));
}

int wire_follow_cursor (struct raft_buffer *out,
                        const struct wire_follow *follow) {
  char text[CURSOR_DIGITS];
  write_hash (text, follow->answer);
  write_hash (text + HASH_DIGITS, follow->origin);
  return wire_value_string (out, text, sizeof text);
}

int wire_follow_result (struct raft_buffer *out,
                        const struct wire_follow *follow, const uint8_t *answer,
                        size_t size) {
  int status = wire_value_map (out, answer != NULL ? 3 : 2);
  if (answer != NULL) {
    status |= wire_value_string (out, "answer", 6);
    status |= raft_buffer_append (out, answer, size);
  }
  status |= wire_value_string (out, "changed", 7);
  status |= wire_value_boolean (out, answer != NULL);
  status |= wire_value_string (out, "cursor", 6);
  status |= wire_follow_cursor (out, follow);
  return status == RAFT_OK ? RAFT_OK : RAFT_ENOMEM;
}
