/* SPDX-License-Identifier: MIT
**
** scan.h - finds the end of a MessagePack object in a stream of bytes.
**
** An object is one top-level value with all values nested in it, such as a
** whole message. The scanner can stop and continue at any byte. It limits size,
** depth and number of elements, allocates no memory and reads each byte at most
** twice. */

#ifndef RAFT_WIRE_SCAN_H
#define RAFT_WIRE_SCAN_H

#include "base/error.h"
#include "base/types.h"

/* Maximum nesting depth. It allows for the 64 levels of a value (value.h) plus
** the levels of the enclosing request or response. */
#define WIRE_DEPTH_MAX 68

struct wire_scan_limits {
  uint64_t bytes;    /* size of the whole object */
  uint64_t elements; /* number of values, including nested ones */
  uint32_t depth;    /* at most WIRE_DEPTH_MAX */
};

struct wire_scan {
  struct wire_scan_limits limits;
  uint64_t seen;     /* bytes of the object scanned so far */
  uint64_t skip;     /* bytes left in the current string or number */
  uint64_t elements; /* number of values started */
  /* The sum of the counts in 'open'. It lets the scan refuse an oversized
  ** object before all its values have arrived. */
  uint64_t owed;
  uint64_t length;   /* a length field, as far as it has been read */
  /* For each open container, the number of values that are still to be read. */
  uint64_t open[WIRE_DEPTH_MAX];
  uint32_t depth;  /* number of open containers */
  uint8_t head;    /* first byte of the value that 'length' belongs to */
  uint8_t missing; /* bytes of the length field still to be read */
  int status;      /* 0, or the error that ended the scan */
};

void wire_scan_init (struct wire_scan *scan,
                     const struct wire_scan_limits *limits);

/* Scans the next bytes of the stream. When an object is complete, sets
** *object_size to its size, including the bytes of earlier calls, and resets
** the scanner for the next object; bytes after the object are not scanned.
** Otherwise sets *object_size to 0, and the caller continues with the bytes
** that arrive next.
** Errors: RAFT_EMALFORMED (the byte 0xc1, or too deep), RAFT_ETOO_LARGE (too
** many bytes or elements). Errors are reported as early as possible, even if
** the rest of the object has not arrived. After an error every further call
** returns the same error. */
int wire_scan_feed (struct wire_scan *scan, const uint8_t *data, size_t size,
                    uint64_t *object_size);

#endif
