/* SPDX-License-Identifier: MIT
**
** hash.h - the hash of a value. Members compare these hashes, so the algorithm
** must never change.
**
** The hash of a table is computed from the sum of the hashes of its key-value
** pairs. So the table's hash does not depend on the order of the pairs, and can
** be updated when one pair changes. */

#ifndef RAFT_BINDINGS_MACHINE_COMMON_HASH_H
#define RAFT_BINDINGS_MACHINE_COMMON_HASH_H

#include "base/checksum.h"

/* Hashes the canonical encoding of nil, a boolean or a number. */
static inline uint64_t value_hash_scalar (const void *encoded, size_t size) {
  return raft_checksum (encoded, size, 0);
}

static inline uint64_t value_hash_string (const void *text, size_t size) {
  return raft_checksum (text, size, 1);
}

static inline uint64_t value_hash_pair (uint64_t key, uint64_t value) {
  return raft_mix (raft_mix (key) + value);
}

static inline uint64_t value_hash_table (uint64_t sum_of_pairs) {
  return raft_mix (sum_of_pairs + 2);
}

#endif
