/* SPDX-License-Identifier: MIT
**
** encoding.c - detects a text file's encoding and line endings, and converts
** UTF-16 to UTF-8. */

#include "history/encoding.h"

#include <string.h>

#define FIRST_BYTES 4 /* enough to recognise the encoding */

int encoding_put (struct raft_buffer *text, uint32_t point) {
  uint8_t bytes[4];
  size_t size = 0;
  if (point < 0x80) {
    bytes[size++] = (uint8_t)point;
  } else if (point < 0x800) {
    bytes[size++] = (uint8_t)(0xc0 | point >> 6);
  } else if (point < 0x10000) {
    bytes[size++] = (uint8_t)(0xe0 | point >> 12);
    bytes[size++] = (uint8_t)(0x80 | (point >> 6 & 0x3f));
  } else {
    bytes[size++] = (uint8_t)(0xf0 | point >> 18);
    bytes[size++] = (uint8_t)(0x80 | (point >> 12 & 0x3f));
    bytes[size++] = (uint8_t)(0x80 | (point >> 6 & 0x3f));
  }
  if (point >= 0x80) {
    bytes[size++] = (uint8_t)(0x80 | (point & 0x3f));
  }
  return raft_buffer_append (text, bytes, size);
}

static uint32_t unit_at (const struct encoding *encoding, size_t at) {
  const uint8_t *bytes = encoding->pending + at;
  unsigned low = encoding->is_little_endian ? bytes[0] : bytes[1];
  unsigned high = encoding->is_little_endian ? bytes[1] : bytes[0];
  return high << 8 | low;
}

/* Converts the pending bytes if they form a complete character. */
static int convert (struct encoding *encoding, bool is_last,
                    struct raft_buffer *text) {
  uint32_t first = encoding->count >= 2 ? unit_at (encoding, 0) : 0;
  uint32_t second = encoding->count == 4 ? unit_at (encoding, 2) : 0;
  bool is_pair = first >= 0xd800 && first < 0xdc00;
  size_t used = 2;
  if (encoding->count < 2 || (is_pair && encoding->count < 4 && !is_last)) {
    return RAFT_OK;
  }
  if (is_pair && second >= 0xdc00 && second < 0xe000) {
    first = 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00);
    used = 4;
  }
  encoding->count -= used;
  memmove (encoding->pending, encoding->pending + used, encoding->count);
  return encoding_put (text, first);
}

static int read_utf16 (struct encoding *encoding, const uint8_t *data,
                       size_t size, bool is_last, struct raft_buffer *text) {
  size_t i;
  int status = RAFT_OK;
  for (i = 0; i < size && status == RAFT_OK; i++) {
    encoding->pending[encoding->count++] = data[i];
    status = encoding->count % 2 == 0 ? convert (encoding, false, text)
                                      : RAFT_OK;
  }
  while (is_last && encoding->count >= 2 && status == RAFT_OK) {
    status = convert (encoding, true, text);
  }
  return status;
}

/* Recognises the encoding by the first bytes. Returns the length of the
** byte-order mark, or 0 if there is none. */
static size_t recognise (struct encoding *encoding) {
  const uint8_t *first = encoding->pending;
  size_t count = encoding->count;
  encoding->kind = ENCODING_UTF16;
  if (count >= 2 && first[0] == 0xff && first[1] == 0xfe) {
    encoding->is_little_endian = true;
    return 2;
  }
  if (count >= 2 && first[0] == 0xfe && first[1] == 0xff) {
    return 2;
  }
  if (count == 4 && (first[0] == 0) != (first[1] == 0)
      && first[2] + first[3] != 0) {
    encoding->is_little_endian = first[1] == 0;
    return 0;
  }
  encoding->kind = ENCODING_BYTES;
  return count >= 3 && memcmp (first, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

static int read_bytes (struct encoding *encoding, const uint8_t *data,
                       size_t size, bool is_last, struct raft_buffer *text) {
  if (encoding->kind == ENCODING_UNKNOWN) {
    uint8_t first[FIRST_BYTES];
    size_t skipped, count;
    int status;
    for (; encoding->count < FIRST_BYTES && size > 0; size--) {
      encoding->pending[encoding->count++] = *data++;
    }
    if (encoding->count < FIRST_BYTES && !is_last) {
      return RAFT_OK;
    }
    skipped = recognise (encoding);
    count = encoding->count - skipped;
    memcpy (first, encoding->pending + skipped, count);
    encoding->count = 0;
    status = read_bytes (encoding, first, count, false, text);
    if (status != RAFT_OK) {
      return status;
    }
  }
  return encoding->kind == ENCODING_UTF16
           ? read_utf16 (encoding, data, size, is_last, text)
           : raft_buffer_append (text, data, size);
}

/* Sets encoding->ends from the first line ending at or after 'from'. If that is
** a carriage return in the last byte of the text, the decision is postponed,
** because a newline may follow. */
static void recognise_ends (struct encoding *encoding,
                            const struct raft_buffer *text, size_t from) {
  size_t at = from;
  while (at < text->size && text->data[at] != '\r' && text->data[at] != '\n') {
    at++;
  }
  if (at < text->size && text->data[at] == '\n') {
    encoding->ends = ENDS_USUAL;
  } else if (at + 1 < text->size) {
    encoding->ends = text->data[at + 1] == '\n' ? ENDS_USUAL : ENDS_RETURN;
  }
}

int encoding_read (struct encoding *encoding, const uint8_t *data, size_t size,
                   bool is_last, struct raft_buffer *text) {
  /* Start at the last byte of the earlier text, which may be a carriage return
  ** that has not been converted yet. */
  size_t at = text->size > 0 ? text->size - 1 : 0;
  int status = read_bytes (encoding, data, size, is_last, text);
  if (status == RAFT_OK && encoding->ends == ENDS_UNKNOWN) {
    recognise_ends (encoding, text, at);
  }
  for (; encoding->ends == ENDS_RETURN && at < text->size; at++) {
    text->data[at] = text->data[at] == '\r' ? '\n' : text->data[at];
  }
  return status;
}
