/* SPDX-License-Identifier: MIT
**
** sortable.h - the encoding of lua/raft/records/sortable.lua. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_SORTABLE_H
#define RAFT_BINDINGS_MACHINE_RECORDS_SORTABLE_H

#include "bindings/compat.h"
#include "wire/value.h"

#define SORTABLE_TEXT 1024 /* bytes of the longest string */
#define SORTABLE_BYTES (2 * SORTABLE_TEXT + 2)

/* Writes at most SORTABLE_BYTES. Returns their end, or NULL if the value has no
** encoding. */
uint8_t *records_sortable (const struct wire_value *value, bool inverts,
                           uint8_t *out);
/* Reads a number, a boolean or a short string. All else gives WIRE_NIL. */
struct wire_value records_scalar_at (lua_State *L, int at);

#endif
