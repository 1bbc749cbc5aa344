/* SPDX-License-Identifier: MIT
**
** shared_maps.h - compact maps that pass to a new instance without being
** encoded.
**
** An upgrade carries the state to the new code as an image (an encoded
** snapshot), while commands wait. Encoding and decoding large compact maps
** would take most of that time. So each map that is not empty travels beside
** the image, as a copy-on-write copy. In its place, the image has one byte:
** that of an empty list.
**
** Rule: such an image never leaves the process, because it is well formed, but
**       wrong without its maps.
** Rule: the Lua states that write and read it share the heap of their maps. */

#ifndef RAFT_BINDINGS_MACHINE_ENCODE_SHARED_MAPS_H
#define RAFT_BINDINGS_MACHINE_ENCODE_SHARED_MAPS_H

#include "bindings/machine/compact/map.h"

struct machine_shared_map {
  size_t at; /* the offset of its byte in the image */
  struct compact_map map;
};

/* A zeroed struct has no shared maps. */
struct machine_shared_maps {
  struct machine_shared_map *list; /* ordered by offset */
  size_t count, capacity;
  uint64_t bytes; /* size of the maps that have not been taken */
};

/* Shares a map, and appends its byte to the image. Errors: RAFT_ENOMEM. */
int machine_shared_maps_add (struct machine_shared_maps *maps,
                             const struct compact_map *map,
                             struct raft_buffer *image);
/* Sets *copy to the same shared maps, for a copy of the image. The caller must
** free it even after an error. Errors: RAFT_ENOMEM. */
int machine_shared_maps_copy (const struct machine_shared_maps *maps,
                              struct machine_shared_maps *copy);
void machine_shared_maps_free (struct machine_shared_maps *maps);

/* Returns the first shared map in 'part', or NULL. 'part' may be outside
** 'image'. */
struct machine_shared_map *machine_shared_maps_find (
  const struct machine_shared_maps *maps, const struct raft_buffer *image,
  struct wire_view part);
/* Returns the map of a shared map, which the caller must clear. Each shared map
** can be taken once. */
struct compact_map machine_shared_maps_take (struct machine_shared_maps *maps,
                                             struct machine_shared_map *shared);
/* Takes the shared maps in a part of the image, and appends that part as it
** would be without shared maps. Errors: RAFT_ENOMEM. */
int machine_shared_maps_expand (struct machine_shared_maps *maps,
                                const struct raft_buffer *image,
                                struct wire_view part, struct raft_buffer *out);

#endif
