/* SPDX-License-Identifier: MIT
**
** measure.h - finds the size of a large value before it is encoded.
**
** A value that takes little memory can hold one string or table at so many
** places that its encoding takes gigabytes. Such a value must be refused before
** the encoder fills the memory. Measuring it takes time and memory only in
** proportion to its distinct tables. */

#ifndef RAFT_BINDINGS_MACHINE_ENCODE_MEASURE_H
#define RAFT_BINDINGS_MACHINE_ENCODE_MEASURE_H

#include "bindings/value/value.h"

/* Stored results depend on this number: a value is refused for its repeats only
** if one of its tables begins after so many bytes. */
#define MACHINE_SMALL_BYTES ((size_t)1024 * 1024)

/* Sets *size to the size of the encoding of the value at 'index'. Appends that
** encoding to 'out' if it has at most MACHINE_SMALL_BYTES.
** Errors: those of binding_value_encode, and RAFT_EINVALID for a value that
** holds its tables at so many places that their copies would take over 4 GiB in
** Lua. All members refuse the same values, whatever their memory. */
int machine_encode_small (lua_State *L, int index, struct raft_buffer *out,
                          uint64_t *size, struct raft_detail *detail);
/* Like machine_encode_small, but appends an encoding of any size. */
int machine_encode_value (lua_State *L, int index, struct raft_buffer *out,
                          struct raft_detail *detail);

#endif
