/* SPDX-License-Identifier: MIT
**
** repeats.h - lets a restored state share its equal long strings.
**
** A state may hold one string at many places, but its image has a copy for each
** place. From 5.3 on, Lua itself shares only short strings. So a restored state
** could need many times the memory of the original. */

#ifndef RAFT_BINDINGS_MACHINE_LINKS_REPEATS_H
#define RAFT_BINDINGS_MACHINE_LINKS_REPEATS_H

#include "bindings/value/value.h"

struct machine_repeats {
  struct binding_strings strings; /* must be the first field */
  const struct raft_buffer *image;
  size_t unshared_bytes;
  /* The sorted hashes of the long strings that the image repeats, or NULL
  ** before the search for them. */
  struct raft_buffer *hashes;
  int slot; /* stack index of their userdata; then of the strings, by rank */
};

/* Pushes two values, which must stay in place while 'image' is decoded. */
void machine_repeats_begin (lua_State *L, struct machine_repeats *self,
                            const struct raft_buffer *image);
/* Removes those values. After a Lua error, the collector cleans up instead. */
void machine_repeats_end (lua_State *L, struct machine_repeats *self);

#endif
