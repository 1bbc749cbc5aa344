/* SPDX-License-Identifier: MIT
**
** status_map.h - builds a map with text keys in canonical encoding.
**
** The caller adds keys in any order. The map sorts them, as the canonical
** encoding requires (wire/value.h). If memory runs out, only map_end reports
** it. */

#ifndef RAFT_REPLICA_COMMON_STATUS_MAP_H
#define RAFT_REPLICA_COMMON_STATUS_MAP_H

#include "base/buffer.h"
#include "replica/common/facts.h"
#include "wire/rpc.h"

/* A status with all its optional keys must fit; map_add asserts that. */
#define STATUS_PAIRS_MAX 256

struct status_pair {
  const char *key;
  size_t key_size;
  size_t offset; /* offset of the encoded value */
  size_t size;
};

struct status_map {
  struct raft_buffer values;
  struct status_pair pairs[STATUS_PAIRS_MAX];
  uint32_t count;
  size_t started; /* offset of the value that is being written */
  int status;     /* RAFT_ENOMEM: the map is incomplete */
  struct replica_facts *facts; /* NULL unless the map is a member's status */
  struct peer_facts *peer;     /* NULL unless it is an item of "members" */
};

void map_init (struct status_map *map, struct raft_memory *memory);
/* Adds the value just written to map->values under 'key', which must be a
** constant string. 'status' is the result of writing the value. */
void map_add (struct status_map *map, const char *key, int status);
/* The same for a key whose bytes stay valid until map_end. */
void map_add_sized (struct status_map *map, struct wire_view name, int status);
void map_number (struct status_map *map, const char *key, uint64_t number);
void map_boolean (struct status_map *map, const char *key, bool yes);
void map_numbers (struct status_map *map, const char *key,
                  const uint64_t *numbers, uint32_t count);
void map_text (struct status_map *map, const char *key, const char *text);
/* Adds a hash as 16 hex digits, because a double cannot hold 64 bits. */
void map_hash (struct status_map *map, const char *key, uint64_t hash);
/* Appends the map to 'out' and frees the map's memory. If memory ran out, now
** or earlier, returns RAFT_ENOMEM and leaves 'out' unchanged. */
int map_end (struct status_map *map, struct raft_buffer *out);

/* These read an encoded value. If it is missing or of another type, they return
** 0 or an empty text. */
uint64_t map_number_of (struct wire_view encoded);
struct raft_detail map_text_of (struct wire_view encoded);

/* These add a key, and set the fact of the same name. */
#define MAP_NUMBER(map, key, value) \
  map_number (map, #key, (map)->facts->key = (value))
#define MAP_BOOLEAN(map, key, value) \
  map_boolean (map, #key, (map)->facts->key = (value))
#define MAP_TEXT(map, key, value) \
  map_text_fact (map, #key, value, &(map)->facts->key)
#define MAP_QUOTE(map, key, value) \
  map_text_fact (map, #key, value, &(map)->facts->quoted.key)
#define MAP_PEER(type, map, key, value) \
  map_##type (map, #key, (map)->peer->key = (value))
void map_text_fact (struct status_map *map, const char *key, const char *text,
                    struct raft_detail *fact);

#endif
