/* SPDX-License-Identifier: MIT
**
** value.c - see value.h. */

#include "bindings/machine/compact/value.h"

int machine_compact_encode (const struct binding_compact *head, unsigned depth,
                            size_t size_max, struct raft_buffer *out) {
  const struct compact_map *map = &((const struct map_userdata *)head)->map;
  return depth + compact_map_depth (map) > WIRE_VALUE_DEPTH
           ? RAFT_EINVALID : compact_map_encode (map, size_max, out);
}
