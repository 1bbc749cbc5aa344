/* SPDX-License-Identifier: MIT
**
** encoding.h - converts the bytes of a text file to UTF-8.
**
** A file in UTF-16 is recognised by its byte-order mark, or by the zero bytes
** of its first characters. All other files are passed through, except that a
** leading byte-order mark is removed. If the first line ends with a carriage
** return alone, as on old computers, all carriage returns become newlines. */

#ifndef RAFT_HISTORY_ENCODING_H
#define RAFT_HISTORY_ENCODING_H

#include "base/buffer.h"

struct encoding {
  enum { ENCODING_UNKNOWN, ENCODING_BYTES, ENCODING_UTF16 } kind;
  bool is_little_endian;
  uint8_t pending[4]; /* bytes that need more input to be converted */
  size_t count;
  /* How lines end: with LF or CR LF (USUAL), or with CR alone (RETURN). */
  enum { ENDS_UNKNOWN, ENDS_USUAL, ENDS_RETURN } ends;
};

/* Converts the next bytes of a file, and appends them to 'text'. 'encoding'
** must be zeroed before the first call. 'is_last' is true for the last bytes of
** the file.
** Errors: RAFT_ENOMEM. */
int encoding_read (struct encoding *encoding, const uint8_t *data, size_t size,
                   bool is_last, struct raft_buffer *text);

/* Appends a code point as UTF-8. Errors: RAFT_ENOMEM. */
int encoding_put (struct raft_buffer *text, uint32_t point);

#endif
