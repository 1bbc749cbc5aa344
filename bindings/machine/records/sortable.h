/* SPDX-License-Identifier: MIT
**
** sortable.h - encodes values as bytes that sort like the values.
**
** A compact map orders its string keys byte by byte, so an index needs such an
** encoding for its keys. States hold these bytes, so they must equal those of
** lua/raft/records/sortable.lua, and never change. */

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
