/* SPDX-License-Identifier: MIT
**
** put.h - writes MessagePack values into memory that the caller has reserved.
**
** Each function writes the shortest encoding at 'at', and returns the address
** after it. These functions are for entries and messages between members, where
** a capacity check per field would cost more than the encoding. Other code uses
** value.h. */

#ifndef RAFT_WIRE_PUT_H
#define RAFT_WIRE_PUT_H

#include "base/bytes.h"

/* Writes the shortest MessagePack encoding of 'number', at most 9 bytes, and
** returns the position after it. */
static inline uint8_t *wire_put_number (uint8_t *at, uint64_t number) {
  if (number < 0x80) {
    at[0] = (uint8_t)number;
    return at + 1;
  }
  if (number <= UINT8_MAX) {
    at[0] = 0xcc;
    at[1] = (uint8_t)number;
    return at + 2;
  }
  if (number <= UINT16_MAX) {
    at[0] = 0xcd;
    at[1] = (uint8_t)(number >> 8);
    at[2] = (uint8_t)number;
    return at + 3;
  }
  if (number <= UINT32_MAX) {
    at[0] = 0xce;
    raft_store_big_u32 (at + 1, (uint32_t)number);
    return at + 5;
  }
  at[0] = 0xcf;
  raft_store_big_u64 (at + 1, number);
  return at + 9;
}

static inline uint8_t *wire_put_boolean (uint8_t *at, bool value) {
  *at = value ? 0xc3 : 0xc2;
  return at + 1;
}

#endif
