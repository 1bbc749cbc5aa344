/* SPDX-License-Identifier: MIT
**
** scan.c - finds the end of a MessagePack object, within limits.
**
** Between two calls the scanner is in one of three states: inside the length
** field of a value ('missing' > 0), inside the bytes of a string, number or
** extension ('skip' > 0), or before the first byte of a value.
**
** 'seen' counts the bytes scanned so far. 'open' is a stack with the number of
** values that each unfinished container (array or map) still needs, and 'owed'
** is the sum of these numbers. Each value has at least one byte, so the object
** has at least seen + skip + owed bytes. If that exceeds the limit, the object
** is rejected before the rest of it arrives. */

#include "wire/scan.h"

#include "base/panic.h"
#include "wire/head.h"

/* Resets the scanner for the next object. The stack 'open' need not be cleared,
** because 'depth' becomes 0. */
static void scan_begin (struct wire_scan *scan) {
  scan->seen = 0;
  scan->skip = 0;
  scan->elements = 0;
  scan->owed = 0;
  scan->length = 0;
  scan->depth = 0;
  scan->head = 0;
  scan->missing = 0;
  scan->status = RAFT_OK;
}

void wire_scan_init (struct wire_scan *scan,
                     const struct wire_scan_limits *limits) {
  raft_assert (limits->depth <= WIRE_DEPTH_MAX);
  scan->limits = *limits;
  scan_begin (scan);
}

/* Counts a new value, and decrements the number of values that its container
** still expects. */
static void scan_begin_value (struct wire_scan *scan) {
  scan->elements++;
  if (scan->depth > 0) {
    scan->open[scan->depth - 1]--;
    scan->owed--;
  }
}

static int scan_check_limits (const struct wire_scan *scan) {
  if (scan->elements + scan->owed > scan->limits.elements
      || scan->seen + scan->skip + scan->owed + scan->missing
           > scan->limits.bytes) {
    return RAFT_ETOO_LARGE;
  }
  return RAFT_OK;
}

/* Records how many bytes or nested values follow a value's header. Returns an
** error if that exceeds a limit of the scan. */
static int scan_on_value (struct wire_scan *scan, const struct wire_head *head,
                          uint64_t length) {
  if (head->kind == WIRE_HEAD_BYTES || head->kind == WIRE_HEAD_EXT) {
    scan->skip = length + head->count;
  } else if (head->kind == WIRE_HEAD_VALUES) {
    if (scan->depth == scan->limits.depth) {
      return RAFT_EMALFORMED;
    }
    scan->open[scan->depth] = length * head->count;
    scan->owed += scan->open[scan->depth];
    scan->depth++;
  }
  return scan_check_limits (scan);
}

static int scan_on_head (struct wire_scan *scan, uint8_t byte) {
  const struct wire_head *head = &wire_heads[byte];
  if (head->kind == WIRE_HEAD_BAD) {
    return RAFT_EMALFORMED;
  }
  scan_begin_value (scan);
  if (head->length_size > 0) {
    scan->head = byte;
    scan->missing = head->length_size;
    scan->length = 0;
    return scan_check_limits (scan);
  }
  return scan_on_value (scan, head, byte & head->mask);
}

static int scan_on_length (struct wire_scan *scan, uint8_t byte) {
  scan->length = scan->length << 8 | byte;
  scan->missing--;
  return scan->missing > 0
           ? RAFT_OK
           : scan_on_value (scan, &wire_heads[scan->head], scan->length);
}

/* Closes all containers that are complete. Returns whether the whole object is
** complete. */
static bool scan_is_complete (struct wire_scan *scan) {
  if (scan->missing > 0 || scan->skip > 0) {
    return false;
  }
  while (scan->depth > 0 && scan->open[scan->depth - 1] == 0) {
    scan->depth--;
  }
  return scan->depth == 0;
}

static int scan_fail (struct wire_scan *scan, int status) {
  scan->status = status;
  return status;
}

/* Returns the size of the object at 'data' if it is complete and certainly
** within the limits, as most objects are. Otherwise returns 0, and the object
** has to be scanned step by step. This fast path has no stack and does not
** track the depth. It compares the total number of containers with the depth
** limit instead, because the depth cannot exceed that number. */
static size_t scan_whole (const struct wire_scan_limits *limits,
                          const uint8_t *data, size_t size) {
  uint64_t at = 0, elements = 1;
  uint32_t containers = 0;
  for (uint64_t i = 0; i < elements; i++) {
    const struct wire_head *head;
    uint64_t length;
    if (at >= size) {
      return 0;
    }
    head = &wire_heads[data[at]];
    length = data[at++] & head->mask;
    if (head->kind == WIRE_HEAD_PLAIN) {
      continue;
    }
    if (head->length_size > size - at) {
      return 0;
    }
    for (unsigned left = head->length_size; left > 0; left--) {
      length = length << 8 | data[at++];
    }
    if (head->kind == WIRE_HEAD_BYTES) {
      at += length + head->count;
    } else if (head->kind == WIRE_HEAD_VALUES && containers++ < limits->depth) {
      elements += length * head->count;
    } else {
      return 0;
    }
  }
  return at <= size && at <= limits->bytes && elements <= limits->elements
           ? (size_t)at : 0;
}

int wire_scan_feed (struct wire_scan *scan, const uint8_t *data, size_t size,
                    uint64_t *object_size) {
  size_t at = 0;
  *object_size = scan->seen == 0 ? scan_whole (&scan->limits, data, size) : 0;
  if (*object_size > 0) {
    return RAFT_OK;
  }
  while (at < size && scan->status == RAFT_OK) {
    int status = RAFT_OK;
    if (scan->skip > 0) {
      uint64_t rest = size - at;
      uint64_t step = scan->skip < rest ? scan->skip : rest;
      at += (size_t)step;
      scan->seen += step;
      scan->skip -= step;
    } else {
      uint8_t byte = data[at];
      at++;
      scan->seen++;
      status = scan->missing > 0 ? scan_on_length (scan, byte)
                                 : scan_on_head (scan, byte);
    }
    if (status != RAFT_OK) {
      return scan_fail (scan, status);
    }
    if (scan_is_complete (scan)) {
      *object_size = scan->seen;
      scan_begin (scan);
      return RAFT_OK;
    }
  }
  return scan->status;
}
