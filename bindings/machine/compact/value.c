/* SPDX-License-Identifier: MIT
**
** value.c - encodes the compact map of a Lua value, and measures encoded values
** as raft.size_of does. */

#include "bindings/machine/compact/value.h"

int machine_compact_encode (const struct binding_compact *head, unsigned depth,
                            size_t size_max, struct raft_buffer *out) {
  const struct compact_map *map = &((const struct map_userdata *)head)->map;
  return depth + compact_map_depth (map) > WIRE_VALUE_DEPTH
           ? RAFT_EINVALID : compact_map_encode (map, size_max, out);
}

size_t machine_compact_size_of (struct wire_cursor *cursor) {
  size_t start = cursor->at, extra = 0;
  for (uint64_t left = 1; left > 0; left--) {
    size_t at = cursor->at;
    struct wire_value value;
    (void)wire_cursor_next (cursor, &value);
    if (value.type == WIRE_ARRAY || value.type == WIRE_MAP) {
      left += (uint64_t)value.count * (value.type == WIRE_MAP ? 2 : 1);
    } else if (value.type == WIRE_STRING
               && cursor->at - at == 1 + (size_t)value.count) {
      unsigned bits = 0;
      for (uint32_t i = 0; i < value.count; i++) {
        bits |= value.data[i];
      }
      extra += bits > 0x7f;
    }
  }
  return cursor->at - start + extra;
}
