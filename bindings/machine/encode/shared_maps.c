/* SPDX-License-Identifier: MIT
**
** shared_maps.c - keeps the list of the compact maps that an image shares
** instead of encoding them (shared_maps.h). */

#include "bindings/machine/encode/shared_maps.h"

#include "base/panic.h"

static int share (struct machine_shared_maps *maps, size_t at,
                  const struct compact_map *map) {
  struct machine_shared_map shared = { at, *map };
  if (raft_reserve (&raft_memory_plain, (void **)&maps->list, &maps->capacity,
                    maps->count + 1, sizeof shared) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  shared.map.pairs = compact_map_freeze (map);
  maps->list[maps->count++] = shared;
  maps->bytes += compact_map_bytes (map);
  return RAFT_OK;
}

int machine_shared_maps_add (struct machine_shared_maps *maps,
                             const struct compact_map *map,
                             struct raft_buffer *image) {
  int status = share (maps, image->size, map);
  return status != RAFT_OK ? status : wire_value_array (image, 0);
}

int machine_shared_maps_copy (const struct machine_shared_maps *maps,
                              struct machine_shared_maps *copy) {
  int status = RAFT_OK;
  *copy = (struct machine_shared_maps){ .list = NULL };
  for (size_t i = 0; status == RAFT_OK && i < maps->count; i++) {
    status = share (copy, maps->list[i].at, &maps->list[i].map);
  }
  return status;
}

void machine_shared_maps_free (struct machine_shared_maps *maps) {
  for (size_t i = 0; i < maps->count; i++) {
    compact_map_clear (&maps->list[i].map);
  }
  raft_release (&raft_memory_plain, maps->list,
                maps->capacity * sizeof *maps->list);
  *maps = (struct machine_shared_maps){ .list = NULL };
}

struct machine_shared_map *machine_shared_maps_find (
  const struct machine_shared_maps *maps, const struct raft_buffer *image,
  struct wire_view part) {
  size_t at = (uintptr_t)part.data - (uintptr_t)image->data;
  size_t low = 0, high = maps->count;
  while (low < high) {
    size_t middle = (low + high) / 2;
    if (maps->list[middle].at < at) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  if (low == maps->count || maps->list[low].at - at >= part.size) {
    return NULL;
  }
  return &maps->list[low];
}

struct compact_map machine_shared_maps_take (
  struct machine_shared_maps *maps, struct machine_shared_map *shared) {
  struct compact_map map = shared->map;
  raft_assert (compact_map_count (&map) > 0);
  compact_map_init (&shared->map, map.pairs.strings.memory);
  maps->bytes -= compact_map_bytes (&map);
  return map;
}

int machine_shared_maps_expand (struct machine_shared_maps *maps,
                                const struct raft_buffer *image,
                                struct wire_view part,
                                struct raft_buffer *out) {
  struct machine_shared_map *shared;
  while ((shared = machine_shared_maps_find (maps, image, part)) != NULL) {
    size_t before = (size_t)(image->data + shared->at - part.data);
    struct compact_map map = machine_shared_maps_take (maps, shared);
    bool ok = raft_buffer_append (out, part.data, before) == RAFT_OK
              && compact_map_encode (&map, SIZE_MAX, out) == RAFT_OK;
    compact_map_clear (&map);
    if (!ok) {
      return RAFT_ENOMEM;
    }
    part.data += before + 1;
    part.size -= before + 1;
  }
  return raft_buffer_append (out, part.data, part.size);
}
