/* SPDX-License-Identifier: MIT
**
** checksum.h - the XXH3-64 checksum, used for stored data, network messages and
** hash tables. */

#ifndef RAFT_BASE_CHECKSUM_H
#define RAFT_BASE_CHECKSUM_H

#include "base/types.h"

/* Returns the XXH3-64 of 'size' bytes with 'salt' as its seed. A salt of 0
** gives the standard, unseeded XXH3-64. */
uint64_t raft_checksum (const void *data, size_t size, uint64_t salt);

/* Like raft_checksum, for the concatenated bytes of 'count' slices. */
struct raft_slice;
uint64_t raft_checksum_slices (const struct raft_slice *slices, size_t count,
                               uint64_t salt);

/* Mixes the bits of a number (the finaliser of splitmix64). Used to derive
** several random numbers from one, and to chain hashes. */
static inline uint64_t raft_mix (uint64_t value) {
  value += 0x9e3779b97f4a7c15u;
  value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9u;
  value = (value ^ value >> 27) * 0x94d049bb133111ebu;
  return value ^ value >> 31;
}

#endif
