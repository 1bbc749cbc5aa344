/* SPDX-License-Identifier: MIT
**
** prefetch.h - hides the cache misses of lua_next in a large table.
**
** lua_next must read a string key to find the pair after it, so a traversal
** waits for one cache miss after another. But the table's key-value pairs lie
** in one block of the machine's heap, in the order of the traversal. So this
** module treats the words that follow the current key in that block as
** addresses, and prefetches the memory that they point to.
**
** This layout of Lua's tables is only an assumption. If it is wrong, the
** traversal is slower but still correct. Only allocated memory is read, and
** prefetching an invalid address has no effect. */

#ifndef RAFT_BINDINGS_MACHINE_ENCODE_PREFETCH_H
#define RAFT_BINDINGS_MACHINE_ENCODE_PREFETCH_H

#include "bindings/compat.h"
#include "bindings/machine/memory/heap.h"

/* Each traversal needs its own struct, in which the caller sets 'heap' and
** zeroes the rest. */
struct table_prefetch {
  const struct machine_heap *heap;
  size_t keys;          /* string keys visited so far */
  const char *at, *end; /* the part of the table's pairs not yet visited */
};

/* Call this function after lua_next has returned a key that is a string, with
** the table, the key and the value on top of the stack. */
void machine_prefetch (struct table_prefetch *prefetch, lua_State *L);

#endif
