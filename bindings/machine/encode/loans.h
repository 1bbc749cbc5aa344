/* SPDX-License-Identifier: MIT
**
** loans.h - compact maps that pass to a new instance without being encoded.
**
** A "loan" is a copy-on-write copy of a compact map that is not empty. In its
** place, the image has one byte: that of an empty list. So an image with loans
** is well formed, but wrong without them, and must never leave the process.
** The Lua states that write and read it must share the heap of their maps. */

#ifndef RAFT_BINDINGS_MACHINE_ENCODE_LOANS_H
#define RAFT_BINDINGS_MACHINE_ENCODE_LOANS_H

#include "bindings/machine/compact/map.h"

struct machine_loan {
  size_t at; /* the offset of its byte in the image */
  struct compact_map map;
};

/* A zeroed struct has no loans. */
struct machine_loans {
  struct machine_loan *list; /* ordered by offset */
  size_t count, capacity;
  uint64_t bytes; /* size of the maps that have not been taken */
};

/* Lends a map, and appends its byte to the image. Errors: RAFT_ENOMEM. */
int machine_loans_add (struct machine_loans *loans,
                       const struct compact_map *map,
                       struct raft_buffer *image);
/* Sets *copy to the same loans, for a copy of the image. The caller must free
** it even after an error. Errors: RAFT_ENOMEM. */
int machine_loans_copy (const struct machine_loans *loans,
                        struct machine_loans *copy);
void machine_loans_free (struct machine_loans *loans);

/* Returns the first loan in 'part', or NULL. 'part' may be outside 'image'. */
struct machine_loan *machine_loans_find (const struct machine_loans *loans,
                                         const struct raft_buffer *image,
                                         struct wire_view part);
/* Returns the map of a loan, which the caller must clear. Each loan can be
** taken once. */
struct compact_map machine_loans_take (struct machine_loans *loans,
                                       struct machine_loan *loan);
/* Takes the loans in a part of the image, and appends that part as it would be
** without loans. Errors: RAFT_ENOMEM. */
int machine_loans_expand (struct machine_loans *loans,
                          const struct raft_buffer *image,
                          struct wire_view part, struct raft_buffer *out);

#endif
