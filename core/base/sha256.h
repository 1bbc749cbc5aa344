/* SPDX-License-Identifier: MIT
**
** sha256.h - SHA-256 (FIPS 180-4), for the layers that use no OpenSSL. */

#ifndef RAFT_BASE_SHA256_H
#define RAFT_BASE_SHA256_H

#include "base/types.h"

#define RAFT_SHA256_DIGITS 64

/* Writes the hash of 'size' bytes as hex digits in lower case, without a
** terminating zero. */
void raft_sha256_hex (const uint8_t *data, size_t size,
                      uint8_t digits[RAFT_SHA256_DIGITS]);

#endif
