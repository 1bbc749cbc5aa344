/* SPDX-License-Identifier: MIT
**
** map.h - a hash table from numbers to numbers.
**
** It cannot be iterated, so that its internal order cannot affect a run. */

#ifndef RAFT_SIM_CHECK_MAP_H
#define RAFT_SIM_CHECK_MAP_H

#include "base/types.h"

struct sim_map_slot {
  uint64_t key;
  uint64_t value;
  bool is_used;
};

struct sim_map {
  struct sim_map_slot *slots;
  size_t capacity; /* a power of two, or 0 */
  size_t count;
};

void sim_map_free (struct sim_map *map);
/* Returns a pointer to the value of 'key'. A missing key is added with value 0.
** The pointer is valid until the next call of sim_map_at. */
uint64_t *sim_map_at (struct sim_map *map, uint64_t key);
/* Returns a pointer to the value of 'key', or NULL if the key is missing. */
uint64_t *sim_map_find (const struct sim_map *map, uint64_t key);

#endif
