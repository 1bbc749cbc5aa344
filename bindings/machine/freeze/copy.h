/* SPDX-License-Identifier: MIT
**
** copy.h - a flat copy of a Lua value, and its encoding in parts.
**
** Lua cannot report changes of a table, so a value must be read completely
** before the next command runs. The copy does no more than that: one pass,
** without sorting, without checking UTF-8, and without memory of Lua. The
** encoder then makes canonical MessagePack of it, a little at a time.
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

#define COPY_TABLE 0xc1 /* unused in MessagePack */

struct copy_table {
  uint64_t end; /* offset after the table's last value */
  uint32_t count; /* of pairs; for a compact map, its position in 'maps' */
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
void machine_copy_free (struct machine_copy *copy); /* it stays usable */

/* Appends a copy of the value on top of the stack to 'out' (NULL: makes none),
** and sets *hash. The hash depends neither on the order of keys nor on the
** mark of raft.map; members compare it, so it must never change. Errors: as
** binding_value_encode. */
int machine_copy_value (lua_State *L, struct machine_copy *out, uint64_t *hash,
                        struct raft_detail *detail);

/* The encoder uses up 'copy', which must outlive it. NULL: out of memory. */
struct copy_encoder *machine_encoder_new (struct machine_copy *copy);
void machine_encoder_free (struct copy_encoder *encoder);
/* Does the work of one key, and appends what is ready, if anything. All steps
** together append the bytes of binding_value_encode. Errors: RAFT_ENOMEM. */
int machine_encoder_step (struct copy_encoder *encoder,
                          struct raft_buffer *out);
bool machine_encoder_is_done (const struct copy_encoder *encoder);

RAFT_HIDDEN_END

#endif
