/* SPDX-License-Identifier: MIT
**
** table_layout.c - reads ahead in the keys of an encoded table, to size the
** array part and the hash part of the restored one (table_layout.h). */

#include "bindings/machine/links/table_layout.h"

#include <limits.h>

#include "bindings/machine/common/since.h"
#include "bindings/machine/encode/format.h"
#include "bindings/machine/internal.h"

/* The bytes of a slot in each part. Only their ratio matters. */
#if defined LUA_JITLIBNAME || LUA_VERSION_NUM >= 505
enum { ARRAY_SLOT_BYTES = 8, HASH_SLOT_BYTES = 24 };
#elif LUA_VERSION_NUM == 504
enum { ARRAY_SLOT_BYTES = 16, HASH_SLOT_BYTES = 24 };
#else
enum { ARRAY_SLOT_BYTES = 16, HASH_SLOT_BYTES = 40 };
#endif

#define NO_KEY INT64_MAX

/* Returns the next positive integer key of a part, given the last one or 0. An
** encoded map begins with its integer keys, in ascending order. */
static int64_t next_key (struct table_layout_part *part, int64_t last) {
  struct wire_value key;
  if (part->is_array) {
    return last < part->count ? last + 1 : NO_KEY;
  }
  for (bool has_value = last > 0; part->count > 0; has_value = true) {
    part->count--;
    if ((has_value && links_skip (&part->cursor) != RAFT_OK)
        || wire_cursor_next (&part->cursor, &key) != RAFT_OK
        || key.type != WIRE_INTEGER) {
      break;
    } else if (key.integer > last) {
      return key.integer < NO_KEY ? key.integer : NO_KEY - 1;
    }
  }
  return NO_KEY;
}

/* 'slots' is a power of two that is large enough, and becomes the least one. */
static int64_t hash_bytes (int64_t pairs, int64_t *slots) {
  while (*slots > 0 && *slots / 2 >= pairs) {
    *slots /= 2;
  }
  return *slots * HASH_SLOT_BYTES;
}

bool machine_table_layout_choose (const struct lua_machine *self,
                                  struct table_layout_part first,
                                  struct table_layout_part second,
                                  struct machine_table_layout *layout) {
  struct table_layout_part parts[] = { first, second };
  int64_t count = (int64_t)first.count + second.count, slots = 1;
  int64_t keys[] = { next_key (&parts[0], 0), next_key (&parts[1], 0) };
  int64_t listed = 0, least;
  struct machine_table_layout best = { 0, (int)count };
  *layout = first.is_array
              ? (struct machine_table_layout){ (int)first.count, 0 }
              : (struct machine_table_layout){ 0, (int)first.count };
  if (count > INT_MAX / 8
      || (self->links.is_converting && self->semantics < SINCE_STEADY_LENGTH)) {
    return false;
  }
  while (slots < count) {
    slots *= 2;
  }
  least = hash_bytes (count, &slots);
  while (keys[0] != NO_KEY || keys[1] != NO_KEY) {
    int from = keys[1] < keys[0];
    int64_t key = keys[from], bytes;
    bool has_gap = key != ++listed;
    if (has_gap && !self->transactions.has_steady_length) {
      return false;
    } else if (has_gap && key > least / ARRAY_SLOT_BYTES) {
      break;
    }
    bytes = key * ARRAY_SLOT_BYTES + hash_bytes (count - listed, &slots);
    if (!has_gap || bytes < least) {
      best = (struct machine_table_layout){ (int)key, (int)(count - listed) };
      least = bytes;
    }
    keys[from] = next_key (&parts[from], key);
  }
  *layout = best;
  return true;
}

void machine_table_layout_push (lua_State *L, const struct lua_machine *self,
                                struct table_layout_part part) {
  struct machine_table_layout layout = { (int)part.count, 0 };
  if (!part.is_array) {
    (void)machine_table_layout_choose (self, part,
                                       (struct table_layout_part){ .count = 0 },
                                       &layout);
  }
  lua_createtable (L, layout.items, layout.pairs);
}
