/* SPDX-License-Identifier: MIT
**
** retry.c - tells a client when to try again. */

#include "wire/retry.h"

#include <string.h>

#include "wire/value.h"

/* Over 300 years, and no overflow in microseconds. */
#define MS_MAX INT64_C (9999999999999)

int wire_retry_detail (struct raft_buffer *out, uint64_t ms) {
  int status = wire_value_map (out, 1);
  status |= wire_value_string (out, "retry_ms", 8);
  status |= wire_value_unsigned (out, ms);
  return status == RAFT_OK ? RAFT_OK : RAFT_ENOMEM;
}

uint64_t wire_retry_detail_decode (struct wire_view detail) {
  struct wire_cursor cursor = { detail.data, detail.size, 0 };
  struct wire_value map, key, value;
  if (detail.size == 0 || wire_cursor_next (&cursor, &map) != RAFT_OK
      || map.type != WIRE_MAP || map.count != 1
      || wire_cursor_next (&cursor, &key) != RAFT_OK
      || key.type != WIRE_STRING || key.count != 8
      || memcmp (key.data, "retry_ms", 8) != 0
      || wire_cursor_next (&cursor, &value) != RAFT_OK
      || value.type != WIRE_INTEGER || value.integer < 0
      || value.integer > MS_MAX) {
    return 0;
  }
  return (uint64_t)value.integer;
}

/* Returns the length of a refusal that a time may follow, or 0. See
** running.refuse in lua/raft/service/running.lua. Any other refusal may end
** with a text that a caller has chosen. */
static size_t refusal_length (const char *text) {
  static const char not_ready[] = "refused(not_ready): ";
  static const char words[] = " would have to wait";
  static const char indexing[] = "refused(indexing): ";
  size_t length = sizeof not_ready - 1;
  if (strncmp (text, indexing, sizeof indexing - 1) == 0) {
    const char *bracket = strrchr (text, '[');
    return bracket != NULL ? (size_t)(bracket - text) - 1 : 0;
  }
  if (strncmp (text, not_ready, length) != 0) {
    return 0;
  }
  while (text[length] != ' ' && text[length] != '\0') {
    length++; /* the command's name */
  }
  if (strncmp (text + length, words, sizeof words - 1) != 0) {
    return 0;
  }
  return length + sizeof words - 1;
}

uint64_t wire_retry_split (const char *text, char *rest, size_t size) {
  static const char mark[] = " [retry_ms=";
  const char *digit;
  size_t length = refusal_length (text);
  uint64_t ms = 0;
  if (length == 0 || strncmp (text + length, mark, sizeof mark - 1) != 0) {
    return 0;
  }
  digit = text + length + sizeof mark - 1;
  for (; *digit >= '0' && *digit <= '9' && ms <= MS_MAX; digit++) {
    ms = 10 * ms + (uint64_t)(*digit - '0');
  }
  if (ms > MS_MAX || strcmp (digit, "]") != 0 || length >= size) {
    return 0;
  }
  memcpy (rest, text, length);
  rest[length] = '\0';
  return ms;
}
