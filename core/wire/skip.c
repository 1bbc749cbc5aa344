/* SPDX-License-Identifier: MIT
**
** skip.c - finds the end of a value, and validates it, without decoding it.
**
** This code runs on the member's event loop for every command, so it must be
** fast enough that a large command does not stall the loop. */

#include "wire/head.h"
#include "wire/value.h"

/* Skips the header of one value, and its bytes if it is not a container. Sets
** *inside to the number of values directly inside a container, counting the
** keys of a map too, or else to 0.
**
** The code multiplies by 0 or 1 instead of branching on the type, because such
** branches are often mispredicted in a large command with mixed types. */
static inline int cursor_pass (struct wire_cursor *cursor, uint64_t *inside) {
  uint8_t byte = cursor->data[cursor->at];
  const struct wire_head *head = &wire_heads[byte];
  uint64_t length = byte & head->mask;
  cursor->at++;
  if (head->kind == WIRE_HEAD_BAD || head->kind == WIRE_HEAD_EXT) {
    return RAFT_EMALFORMED;
  }
  for (unsigned i = 0; i < head->length_size; i++) {
    if (cursor->at == cursor->size) {
      return RAFT_EMALFORMED;
    }
    length = length << 8 | cursor->data[cursor->at++];
  }
  *inside = length * head->count * (head->kind == WIRE_HEAD_VALUES);
  length = (length + head->count) * (head->kind == WIRE_HEAD_BYTES);
  if (length > 0) {
    if (length > cursor->size - cursor->at) {
      return RAFT_EMALFORMED;
    }
    cursor->at += (size_t)length;
  }
  return RAFT_OK;
}

int wire_cursor_skip (struct wire_cursor *cursor) {
  struct wire_cursor ahead = *cursor;
  uint64_t missing = 1; /* never exceeds the number of remaining bytes */
  while (missing > 0) {
    uint64_t inside = 0;
    if (missing > ahead.size - ahead.at
        || cursor_pass (&ahead, &inside) != RAFT_OK) {
      return RAFT_EMALFORMED;
    }
    missing += inside;
    missing--;
  }
  cursor->at = ahead.at;
  return RAFT_OK;
}

/* Returns whether a value with this valid first byte may be a map key, that is,
** whether it is a string or an integer. */
static bool begins_key (uint8_t byte) {
  return wire_heads[byte].kind == WIRE_HEAD_BYTES
           ? byte != 0xca && byte != 0xcb : byte <= 0x7f || byte >= 0xe0;
}

static int fail_value (struct raft_detail *detail, size_t at,
                       const char *rule) {
  return raft_fail (detail, RAFT_EMALFORMED, "value: at byte %llu: %s",
                    (unsigned long long)at, rule);
}

int wire_cursor_valid (struct wire_cursor *cursor, struct wire_view *view,
                       struct raft_detail *detail) {
  struct wire_cursor ahead = *cursor;
  struct {
    uint64_t missing; /* keys and values still to be read */
    bool is_map;
  } outer[WIRE_VALUE_DEPTH], level = { 1, false };
  unsigned depth = 0;
  while (level.missing > 0) {
    size_t start = ahead.at;
    uint64_t inside = 0;
    const struct wire_head *head;
    if (start >= ahead.size || cursor_pass (&ahead, &inside) != RAFT_OK
        || inside > ahead.size - ahead.at) {
      return fail_value (detail, start - cursor->at,
                         "incomplete, or of an unsupported type");
    }
    head = &wire_heads[ahead.data[start]];
    if (level.is_map && level.missing % 2 == 0
        && !begins_key (ahead.data[start])) {
      return fail_value (detail, start - cursor->at,
                         "a key that is neither string nor integer");
    }
    if (depth == WIRE_VALUE_DEPTH && head->kind == WIRE_HEAD_VALUES) {
      return fail_value (detail, start - cursor->at,
                         "more than 64 nested containers");
    }
    level.missing--;
    if (inside > 0) {
      outer[depth++] = level;
      level.missing = inside;
      level.is_map = head->count == 2;
    }
    while (level.missing == 0 && depth > 0) {
      level = outer[--depth];
    }
  }
  view->data = cursor->data + cursor->at;
  view->size = ahead.at - cursor->at;
  cursor->at = ahead.at;
  return RAFT_OK;
}

int wire_value_check_valid (const void *data, size_t size,
                            struct raft_detail *detail) {
  struct wire_cursor cursor = { data, size, 0 };
  struct wire_view view;
  int status = wire_cursor_valid (&cursor, &view, detail);
  return status == RAFT_OK && cursor.at < size
           ? fail_value (detail, cursor.at, "bytes after the value") : status;
}
