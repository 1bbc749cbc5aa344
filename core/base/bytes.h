/* SPDX-License-Identifier: MIT
**
** bytes.h - 32-bit and 64-bit integers at unaligned addresses.
**
** They are little-endian, unless the name of the function says "big". */

#ifndef RAFT_BASE_BYTES_H
#define RAFT_BASE_BYTES_H

#include "base/types.h"

static inline void raft_store_u32 (uint8_t *at, uint32_t value) {
  at[0] = (uint8_t)value;
  at[1] = (uint8_t)(value >> 8);
  at[2] = (uint8_t)(value >> 16);
  at[3] = (uint8_t)(value >> 24);
}

static inline void raft_store_u64 (uint8_t *at, uint64_t value) {
  raft_store_u32 (at, (uint32_t)value);
  raft_store_u32 (at + 4, (uint32_t)(value >> 32));
}

static inline uint32_t raft_load_u32 (const uint8_t *at) {
  return (uint32_t)at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16
         | (uint32_t)at[3] << 24;
}

static inline uint64_t raft_load_u64 (const uint8_t *at) {
  return (uint64_t)raft_load_u32 (at)
         | (uint64_t)raft_load_u32 (at + 4) << 32;
}

static inline void raft_store_big_u32 (uint8_t *at, uint32_t value) {
  raft_store_u32 (at, __builtin_bswap32 (value));
}

static inline void raft_store_big_u64 (uint8_t *at, uint64_t value) {
  raft_store_u64 (at, __builtin_bswap64 (value));
}

static inline uint32_t raft_load_big_u32 (const uint8_t *at) {
  return __builtin_bswap32 (raft_load_u32 (at));
}

static inline uint64_t raft_load_big_u64 (const uint8_t *at) {
  return __builtin_bswap64 (raft_load_u64 (at));
}

#endif
