/* SPDX-License-Identifier: MIT
**
** hash_table.c - a hash table that grows by one slot at a time. */

#include "session/hash_table.h"

#include <string.h>

#include "base/error.h"
#include "base/panic.h"

/* Number of slots per allocation. With this value, small tables waste little
** memory and large tables need few allocations. */
#define SLOTS_PART 256
#define SLOTS_FIRST 16

void session_hash_table_init (struct session_hash_table *table,
                              struct raft_memory *memory) {
  memset (table, 0, sizeof *table);
  table->memory = memory;
  table->half = SLOTS_FIRST;
  table->used = SLOTS_FIRST;
}

void session_hash_table_free (struct session_hash_table *table) {
  for (size_t i = 0; i < table->part_count; i++) {
    raft_release (table->memory, table->parts[i],
                  SLOTS_PART * sizeof **table->parts);
  }
  raft_release (table->memory, table->parts,
                table->part_capacity * sizeof *table->parts);
  session_hash_table_init (table, table->memory);
}

int session_hash_table_reserve (struct session_hash_table *table, size_t more) {
  size_t links = table->count + more;
  size_t needed = links > table->used ? links : table->used;
  size_t parts = (needed + SLOTS_PART - 1) / SLOTS_PART;
  void *array = table->parts;
  int status = raft_reserve (table->memory, &array, &table->part_capacity,
                             parts, sizeof *table->parts);
  table->parts = array;
  while (status == RAFT_OK && table->part_count < parts) {
    struct session_link **part
      = raft_allocate_zeroed (table->memory, SLOTS_PART * sizeof *part);
    if (part == NULL) {
      return RAFT_ENOMEM;
    }
    table->parts[table->part_count] = part;
    table->part_count++;
  }
  return status;
}

static struct session_link **slot_at (const struct session_hash_table *table,
                                      size_t at) {
  return &table->parts[at / SLOTS_PART][at % SLOTS_PART];
}

static struct session_link **slot_of (const struct session_hash_table *table,
                                      uint64_t hash) {
  size_t at = (size_t)hash & (2 * table->half - 1);
  return slot_at (table, at < table->used ? at : at - table->half);
}

/* Adds slot number 'used' to the table. The elements whose hash selects that
** slot were kept in slot 'used - half' until now, and move to the new slot.
** hash_table.h has an example. */
static void split (struct session_hash_table *table) {
  size_t new_at = table->used;
  struct session_link **old = slot_at (table, new_at - table->half);
  struct session_link **new = slot_at (table, new_at);
  while (*old != NULL) {
    struct session_link *link = *old;
    if (((size_t)link->hash & (2 * table->half - 1)) == new_at) {
      *old = link->next;
      link->next = *new;
      *new = link;
    } else {
      old = &link->next;
    }
  }
  table->used++;
  if (table->used == 2 * table->half) {
    table->half = table->used;
  }
}

void session_hash_table_add (struct session_hash_table *table,
                             struct session_link *link) {
  struct session_link **slot;
  raft_assert (table->count < table->part_count * SLOTS_PART); /* reserved */
  if (table->count == table->used) {
    split (table);
  }
  slot = slot_of (table, link->hash);
  link->next = *slot;
  *slot = link;
  table->count++;
}

void session_hash_table_remove (struct session_hash_table *table,
                                const struct session_link *link) {
  struct session_link **at = slot_of (table, link->hash);
  while (*at != link) {
    raft_assert (*at != NULL);
    at = &(*at)->next;
  }
  *at = link->next;
  table->count--;
}

struct session_link *session_hash_table_chain (
  const struct session_hash_table *table, uint64_t hash) {
  return table->count > 0 ? *slot_of (table, hash) : NULL;
}
