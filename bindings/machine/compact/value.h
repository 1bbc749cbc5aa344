/* SPDX-License-Identifier: MIT
**
** value.h - recognises a compact map among Lua values. */

#ifndef RAFT_BINDINGS_MACHINE_COMPACT_VALUE_H
#define RAFT_BINDINGS_MACHINE_COMPACT_VALUE_H

#include "bindings/machine/compact/map.h"
#include "bindings/value/value.h"

struct map_userdata {
  struct binding_compact head; /* must be the first field */
  struct compact_map map;
};

/* Returns NULL if the value at 'index' is not a compact map. */
static inline struct compact_map *machine_compact_test (lua_State *L,
                                                        int index) {
  struct binding_compact *head = binding_value_compact (L, index);
  return head != NULL ? &((struct map_userdata *)head)->map : NULL;
}

#endif
