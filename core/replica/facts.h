/* SPDX-License-Identifier: MIT
**
** facts.h - reads the keys of a status that is being built. For trouble.c
** only. */

#ifndef RAFT_REPLICA_FACTS_H
#define RAFT_REPLICA_FACTS_H

#include <string.h>

#include "base/error.h"
#include "replica/common/status_map.h"
#include "wire/value.h"

/* What a row looks at. */
struct facts {
  const struct status_map *status;
  struct wire_view peer; /* an item of "members", for a row about peers */
  uint64_t wall_s;
};

/* Returns the encoded value of a key of the status; empty if it is missing. */
static inline struct wire_view own (const struct facts *facts,
                                    const char *key) {
  const struct status_map *map = facts->status;
  size_t size = strlen (key);
  for (uint32_t i = 0; i < map->count; i++) {
    if (map->pairs[i].key_size == size
        && memcmp (map->pairs[i].key, key, size) == 0) {
      return (struct wire_view){ map->values.data + map->pairs[i].offset,
                                 map->pairs[i].size };
    }
  }
  return (struct wire_view){ NULL, 0 };
}

/* Returns a number, 1 for true, and 0 for any other or a missing value. */
static inline unsigned long long number_of (struct wire_view encoded) {
  struct wire_cursor cursor = { encoded.data, encoded.size, 0 };
  struct wire_value value;
  if (wire_cursor_next (&cursor, &value) != RAFT_OK) {
    return 0;
  }
  return value.type == WIRE_BOOLEAN   ? value.boolean
         : value.type == WIRE_INTEGER ? (uint64_t)value.integer : 0;
}

static inline unsigned long long number (const struct facts *facts,
                                         const char *key) {
  return number_of (own (facts, key));
}

static inline unsigned long long peer_number (const struct facts *facts,
                                              const char *key) {
  return number_of (wire_map_find (facts->peer, key));
}

static inline struct raft_detail text_of (struct wire_view encoded) {
  struct wire_cursor cursor = { encoded.data, encoded.size, 0 };
  struct raft_detail copy = { "" };
  struct wire_view text;
  if (wire_cursor_string (&cursor, &text) == RAFT_OK) {
    (void)raft_fail (&copy, RAFT_OK, "%.*s", (int)text.size,
                     (const char *)text.data);
  }
  return copy;
}

#endif
