/* SPDX-License-Identifier: MIT
**
** hash_table.h - a hash table that grows by one slot at a time (linear
** hashing).
**
** Each stored object embeds a struct session_link. The table knows only hashes,
** so for a lookup the caller walks a slot's list of objects (its "chain") and
** compares the objects itself.
**
** Invariant: the cost of adding an object does not depend on the size of the
**            table: the objects of at most one slot are redistributed, and the
**            table is never copied.
** Source: W. Litwin, Linear hashing, VLDB 1980.
**
** For example, a table with 6 slots selects a slot by the last three bits of
** the hash. Slots 6 and 7 do not exist yet, so their objects are in slots 2 and
** 3. When slot 6 is added, the objects that belong there move out of slot 2. */

#ifndef RAFT_SESSION_HASH_TABLE_H
#define RAFT_SESSION_HASH_TABLE_H

#include "base/memory.h"
#include "base/types.h"

struct session_link {
  struct session_link *next;
  uint64_t hash;
};

struct session_hash_table {
  struct raft_memory *memory;
  struct session_link ***parts; /* arrays of SLOTS_PART slots each */
  size_t part_count;
  size_t part_capacity;
  size_t half;   /* a power of two: half <= used < 2 * half */
  size_t used;   /* number of slots in use */
  size_t count;  /* number of stored objects */
};

void session_hash_table_init (struct session_hash_table *table,
                              struct raft_memory *memory);
/* Frees the memory of the table. The table can be used again afterwards. */
void session_hash_table_free (struct session_hash_table *table);
/* Reserves memory for 'more' additional objects. Errors: RAFT_ENOMEM. */
int session_hash_table_reserve (struct session_hash_table *table, size_t more);
/* Adds the object that embeds 'link'. The caller must have set link->hash and
** called session_hash_table_reserve. */
void session_hash_table_add (struct session_hash_table *table,
                             struct session_link *link);
void session_hash_table_remove (struct session_hash_table *table,
                                const struct session_link *link);
/* Returns the chain of the slot for this hash, or NULL if the slot is empty.
** The chain may also contain links with other hashes. */
struct session_link *session_hash_table_chain (
  const struct session_hash_table *table, uint64_t hash);

#endif
