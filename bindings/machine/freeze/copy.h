/* SPDX-License-Identifier: MIT
**
** copy.h - a flat copy of a Lua value, and its encoding in parts.
**
** Lua cannot track changes to a table, so a snapshot value must be read
** completely before the next command runs. To keep that pause short, the value
** is copied in a single pass that does not sort keys, validate UTF-8 or
** allocate Lua memory. The encoder later converts the copy to canonical
** MessagePack in small steps.
**
**   copy    a scalar in MessagePack, with every string as a bin; or
**           COPY_TABLE, struct copy_table, then key, value, key, value, …
**
** The pairs of a compact map are not copied: the copy shares them. */

#ifndef RAFT_BINDINGS_MACHINE_FREEZE_COPY_H
#define RAFT_BINDINGS_MACHINE_FREEZE_COPY_H

#include "base/buffer.h"
#include "bindings/compat.h"
#include "bindings/machine/compact/map.h"

#define COPY_TABLE 0xc1 /* marks a table; MessagePack never uses this byte */

struct copy_table {
  uint64_t end; /* offset after the table's last value */
  uint32_t count; /* number of pairs; for a compact map, its index in 'maps' */
  uint16_t is_array;
  uint16_t is_compact;
};

struct machine_copy {
  struct raft_buffer bytes;
  struct compact_pairs *maps;
  size_t map_count, map_capacity;
};

struct copy_encoder;

RAFT_HIDDEN_BEGIN

void machine_copy_init (struct machine_copy *copy);
/* Frees the contents and leaves an empty copy that can be used again. */
void machine_copy_free (struct machine_copy *copy);

/* Hashes the value on top of the stack into *hash, and appends a copy to 'out'
** unless 'out' is NULL. The hash does not depend on the order of keys, and is
** the same for an empty map and an empty array. Members compare these hashes,
** so the algorithm must never change. The errors are those of
** binding_value_encode. */
int machine_copy_value (lua_State *L, struct machine_copy *out, uint64_t *hash,
                        struct raft_detail *detail);

/* Creates an encoder that consumes 'copy'. The copy must outlive the encoder.
** Returns NULL if out of memory. */
struct copy_encoder *machine_encoder_new (struct machine_copy *copy);
void machine_encoder_free (struct copy_encoder *encoder);
/* Processes one key and appends any output that is ready. The output of all
** steps together equals that of binding_value_encode. Errors: RAFT_ENOMEM. */
int machine_encoder_step (struct copy_encoder *encoder,
                          struct raft_buffer *out);
bool machine_encoder_is_done (const struct copy_encoder *encoder);

RAFT_HIDDEN_END

#endif
