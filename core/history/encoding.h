/* SPDX-License-Identifier: MIT
**
** encoding.h - the bytes of a text file as UTF-8.
**
** A file in UTF-16 is recognised by its byte-order mark, or by the zero bytes
** of its first characters. All other files are taken as they are, without a
** byte-order mark at the beginning. If the first line ends with a carriage
** return alone, as on old computers, all these become newlines. */

#ifndef RAFT_HISTORY_ENCODING_H
#define RAFT_HISTORY_ENCODING_H

#include "base/buffer.h"

struct encoding {
  enum { ENCODING_UNKNOWN, ENCODING_BYTES, ENCODING_UTF16 } kind;
  bool is_little_endian;
  uint8_t pending[4]; /* bytes that wait for the following ones */
  size_t count;
  enum { ENDS_UNKNOWN, ENDS_USUAL, ENDS_RETURN } ends; /* line ends */
};

RAFT_HIDDEN_BEGIN

/* Appends the next bytes of a file to 'text'. 'encoding' begins as zeros.
** 'is_last' tells that no further bytes will come.
** Errors: RAFT_ENOMEM. */
int encoding_read (struct encoding *encoding, const uint8_t *data, size_t size,
                   bool is_last, struct raft_buffer *text);

/* Appends a code point as UTF-8. Errors: RAFT_ENOMEM. */
int encoding_put (struct raft_buffer *text, uint32_t point);

RAFT_HIDDEN_END

#endif
