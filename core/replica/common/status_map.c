/* SPDX-License-Identifier: MIT
**
** status_map.c - builds a map with text keys in canonical encoding.
**
** Each part of a member adds its own keys to the status, but the canonical
** encoding requires sorted keys. So the map collects the encoded values in a
** buffer, and writes the pairs in order when it ends. */

#include "replica/common/status_map.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/panic.h"
#include "wire/value.h"

void map_init (struct status_map *map, struct raft_memory *memory) {
  map->count = 0;
  map->started = 0;
  map->status = RAFT_OK;
  map->facts = NULL;
  map->peer = NULL;
  raft_buffer_init (&map->values, memory);
}

/* Returns the index at which to insert 'key' so that the keys stay sorted. */
static uint32_t place_of (const struct status_map *map, const char *key,
                          size_t size) {
  uint32_t low = 0, high = map->count;
  while (low < high) {
    uint32_t middle = (low + high) / 2;
    const struct status_pair *pair = &map->pairs[middle];
    if (wire_key_compare (pair->key, pair->key_size, key, size) > 0) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return low;
}

void map_add_sized (struct status_map *map, struct wire_view name, int status) {
  const char *key = (const char *)name.data;
  size_t key_size = name.size;
  uint32_t at;
  if (status != RAFT_OK) {
    map->status = RAFT_ENOMEM;
  }
  if (map->status != RAFT_OK) {
    return;
  }
  raft_assert (map->count < STATUS_PAIRS_MAX);
  at = place_of (map, key, key_size);
  memmove (&map->pairs[at + 1], &map->pairs[at],
           (map->count - at) * sizeof *map->pairs);
  map->pairs[at].key = key;
  map->pairs[at].key_size = key_size;
  map->pairs[at].offset = map->started;
  map->pairs[at].size = map->values.size - map->started;
  map->count++;
  map->started = map->values.size;
}

void map_add (struct status_map *map, const char *key, int status) {
  map_add_sized (map, (struct wire_view){ (const uint8_t *)key, strlen (key) },
                 status);
}

void map_number (struct status_map *map, const char *key,
                        uint64_t number) {
  map_add (map, key, wire_value_unsigned (&map->values, number));
}

void map_boolean (struct status_map *map, const char *key, bool yes) {
  map_add (map, key, wire_value_boolean (&map->values, yes));
}

void map_numbers (struct status_map *map, const char *key,
                         const uint64_t *numbers, uint32_t count) {
  int status = wire_value_array (&map->values, count);
  uint32_t i;
  for (i = 0; i < count && status == RAFT_OK; i++) {
    status = wire_value_unsigned (&map->values, numbers[i]);
  }
  map_add (map, key, status);
}

void map_text (struct status_map *map, const char *key,
                      const char *text) {
  map_add (map, key, wire_value_text (&map->values, text));
}

void map_text_fact (struct status_map *map, const char *key, const char *text,
                    struct raft_detail *fact) {
  map_text (map, key, text);
  (void)raft_fail (fact, RAFT_OK, "%s", text);
}

void map_hash (struct status_map *map, const char *key,
                      uint64_t hash) {
  char digits[17];
  (void)snprintf (digits, sizeof digits, "%016llx", (unsigned long long)hash);
  map_text (map, key, digits);
}

int map_end (struct status_map *map, struct raft_buffer *out) {
  size_t start = out->size;
  uint32_t i;
  int status = map->status;
  if (status == RAFT_OK) {
    status = wire_value_map (out, map->count);
  }
  for (i = 0; i < map->count && status == RAFT_OK; i++) {
    const struct status_pair *pair = &map->pairs[i];
    status = wire_value_string (out, pair->key, pair->key_size);
    if (status == RAFT_OK) {
      status = raft_buffer_append (out, map->values.data + pair->offset,
                                   pair->size);
    }
  }
  if (status != RAFT_OK) {
    out->size = start;
  }
  raft_buffer_free (&map->values);
  return status;
}

uint64_t map_number_of (struct wire_view encoded) {
  struct wire_cursor cursor = { encoded.data, encoded.size, 0 };
  uint64_t number;
  return wire_cursor_unsigned (&cursor, UINT64_MAX, &number) == RAFT_OK
           ? number : 0;
}

struct raft_detail map_text_of (struct wire_view encoded) {
  struct wire_cursor cursor = { encoded.data, encoded.size, 0 };
  struct raft_detail copy = { "" };
  struct wire_view text;
  if (wire_cursor_string (&cursor, &text) == RAFT_OK) {
    (void)raft_fail (&copy, RAFT_OK, "%.*s", (int)text.size,
                     (const char *)text.data);
  }
  return copy;
}
