/* SPDX-License-Identifier: MIT
**
** head.h - the meaning of the first byte of a MessagePack value.
**
** The table wire_heads has one row for each possible first byte. A value states
** its length either in the low bits of that byte ('mask') or in the
** 'length_size' bytes that follow it. If both fields are 0, the length is 0.
** The first byte and these length bytes are the value's header. After the
** header, a string, number or extension has length + 'count' bytes. Here
** 'count' is the fixed part, such as the 8 bytes of a float 64. An array or map
** has length * 'count' nested values, where 'count' is 1 for an array and 2 for
** a map. */

#ifndef RAFT_WIRE_HEAD_H
#define RAFT_WIRE_HEAD_H

#include "base/types.h"

enum wire_head_kind {
  WIRE_HEAD_BAD,    /* not a valid first byte */
  WIRE_HEAD_PLAIN,  /* the byte is the whole value */
  WIRE_HEAD_BYTES,  /* a string or a number */
  WIRE_HEAD_VALUES, /* an array or a map */
  WIRE_HEAD_EXT     /* an extension type, which we reject (value.h) */
};

struct wire_head {
  uint8_t kind;        /* enum wire_head_kind */
  uint8_t length_size; /* in bytes: 0, 1, 2 or 4 */
  uint8_t count;       /* depends on 'kind'; see the top of this file */
  uint8_t mask;        /* bits of the first byte that hold the length */
};

extern const struct wire_head wire_heads[256];

#endif
