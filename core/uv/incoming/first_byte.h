/* SPDX-License-Identifier: MIT
**
** first_byte.h - tells the protocols on a member's port apart.
**
** The first byte of a connection is enough. TLS begins with a record of type 22
** (RFC 8446 5.1), HTTP with a method in capital letters, and MessagePack-RPC
** with an array. */

#ifndef RAFT_UV_INCOMING_FIRST_BYTE_H
#define RAFT_UV_INCOMING_FIRST_BYTE_H

#include "base/types.h"

enum real_protocol {
  REAL_PROTOCOL_RPC, /* also unknown bytes, which the RPC decoder refuses */
  REAL_PROTOCOL_TLS,
  REAL_PROTOCOL_HTTP
};

static inline enum real_protocol real_protocol_of (uint8_t first) {
  return first == 22                    ? REAL_PROTOCOL_TLS
         : first >= 'A' && first <= 'Z' ? REAL_PROTOCOL_HTTP
                                        : REAL_PROTOCOL_RPC;
}

#endif
