/* SPDX-License-Identifier: MIT
**
** calls.c - the tables of clients' connections, and of the calls that wait for
** an entry.
**
** An answer must find its connection, which may have closed meanwhile. So a
** call names its connection by a number, which is looked up in a hash table.
** The calls themselves are in a ring in the order of their entries. Applying an
** entry then takes the oldest call, and truncating the log takes the newest
** ones, both without a search. */

#include "replica/replies/calls.h"

#include <string.h>

#include "base/checksum.h"
#include "base/error.h"
#include "base/panic.h"

#define CALLS_SLOTS_FIRST 16 /* initial size of the tables */

void replica_calls_init (struct replica_calls *calls,
                         struct raft_memory *memory) {
  memset (calls, 0, sizeof *calls);
  calls->memory = memory;
}

void replica_calls_free (struct replica_calls *calls) {
  raft_release (calls->memory, calls->connections,
                calls->connection_slots * sizeof *calls->connections);
  raft_release (calls->memory, calls->waiting,
                calls->waiting_capacity * sizeof *calls->waiting);
  replica_calls_init (calls, calls->memory);
}

/* ---- connections ------------------------------------------------------ */

static size_t connection_home (size_t slots, uint64_t number) {
  return (size_t)raft_mix (number) & (slots - 1);
}

/* Returns the slot of the connection with this 'number' in the hash table. If
** the connection is absent, returns the free slot where it belongs. */
static struct replica_connection *connection_slot (
  struct replica_connection *table, size_t slots, uint64_t number) {
  size_t at = connection_home (slots, number);
  while (table[at].number != 0 && table[at].number != number) {
    at = (at + 1) & (slots - 1);
  }
  return &table[at];
}

struct replica_connection *replica_connection_find (
  const struct replica_calls *calls, uint64_t number) {
  struct replica_connection *slot;
  if (calls->connection_slots == 0 || number == 0) {
    return NULL;
  }
  slot = connection_slot (calls->connections, calls->connection_slots,
                          number);
  return slot->number == number ? slot : NULL;
}

static int connection_reserve (struct replica_calls *calls) {
  size_t slots = calls->connection_slots == 0 ? CALLS_SLOTS_FIRST
                                              : calls->connection_slots * 2;
  struct replica_connection *grown;
  size_t i;
  if (calls->connection_count * 2 < calls->connection_slots) {
    return RAFT_OK;
  }
  grown = raft_allocate_zeroed (calls->memory, slots * sizeof *grown);
  if (grown == NULL) {
    return RAFT_ENOMEM;
  }
  for (i = 0; i < calls->connection_slots; i++) {
    if (calls->connections[i].number != 0) {
      *connection_slot (grown, slots, calls->connections[i].number)
        = calls->connections[i];
    }
  }
  raft_release (calls->memory, calls->connections,
                calls->connection_slots * sizeof *grown);
  calls->connections = grown;
  calls->connection_slots = slots;
  return RAFT_OK;
}

struct replica_connection *replica_connection_make (
  struct replica_calls *calls, uint64_t number) {
  struct replica_connection *slot;
  raft_assert (number != 0);
  if (connection_reserve (calls) != RAFT_OK) {
    return NULL;
  }
  slot = connection_slot (calls->connections, calls->connection_slots,
                          number);
  slot->number = number;
  slot->serial = ++calls->serial;
  calls->connection_count++;
  calls->forwarded_count += (number & REPLICA_FORWARDED) != 0;
  return slot;
}

void replica_connection_remove (struct replica_calls *calls,
                                uint64_t number) {
  struct replica_connection *table = calls->connections;
  struct replica_connection *slot = replica_connection_find (calls, number);
  size_t mask = calls->connection_slots - 1;
  size_t hole, at;
  if (slot == NULL) {
    return;
  }
  calls->connection_count--;
  calls->forwarded_count -= (number & REPLICA_FORWARDED) != 0;
  hole = (size_t)(slot - table);
  memset (slot, 0, sizeof *slot);
  /* A lookup stops at a free slot, so fill the hole with a following element,
  ** unless that would put the element before the slot that it hashes to. */
  for (at = (hole + 1) & mask; table[at].number != 0; at = (at + 1) & mask) {
    size_t home = connection_home (calls->connection_slots, table[at].number);
    if (((at - home) & mask) >= ((at - hole) & mask)) {
      table[hole] = table[at];
      memset (&table[at], 0, sizeof table[at]);
      hole = at;
    }
  }
}

/* ---- calls that wait for their index ---------------------------------- */

struct replica_call *replica_calls_at (const struct replica_calls *calls,
                                       size_t position) {
  return &calls->waiting[(calls->waiting_first + position)
                         & (calls->waiting_capacity - 1)];
}

int replica_calls_reserve (struct replica_calls *calls, size_t count) {
  size_t needed = calls->waiting_count + count;
  size_t capacity = calls->waiting_capacity == 0 ? CALLS_SLOTS_FIRST
                                                 : calls->waiting_capacity;
  struct replica_call *grown;
  size_t i;
  while (capacity < needed) {
    capacity *= 2;
  }
  if (capacity == calls->waiting_capacity) {
    return RAFT_OK;
  }
  grown = raft_allocate (calls->memory, capacity * sizeof *grown);
  if (grown == NULL) {
    return RAFT_ENOMEM;
  }
  for (i = 0; i < calls->waiting_count; i++) {
    grown[i] = *replica_calls_at (calls, i);
  }
  raft_release (calls->memory, calls->waiting,
                calls->waiting_capacity * sizeof *grown);
  calls->waiting = grown;
  calls->waiting_capacity = capacity;
  calls->waiting_first = 0;
  return RAFT_OK;
}

void replica_calls_push (struct replica_calls *calls,
                         const struct replica_call *call) {
  const struct replica_call *newest = replica_calls_newest (calls);
  raft_assert (calls->waiting_count < calls->waiting_capacity);
  raft_assert (newest == NULL || newest->index < call->index);
  *replica_calls_at (calls, calls->waiting_count) = *call;
  calls->waiting_count++;
}

struct replica_call *replica_calls_oldest (
  const struct replica_calls *calls) {
  return calls->waiting_count == 0 ? NULL : replica_calls_at (calls, 0);
}

struct replica_call *replica_calls_newest (
  const struct replica_calls *calls) {
  return calls->waiting_count == 0
           ? NULL : replica_calls_at (calls, calls->waiting_count - 1);
}

void replica_calls_pop_oldest (struct replica_calls *calls) {
  raft_assert (calls->waiting_count > 0);
  calls->waiting_first
    = (calls->waiting_first + 1) & (calls->waiting_capacity - 1);
  calls->waiting_count--;
}

void replica_calls_pop_newest (struct replica_calls *calls) {
  raft_assert (calls->waiting_count > 0);
  calls->waiting_count--;
}
