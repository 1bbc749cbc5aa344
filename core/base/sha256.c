/* SPDX-License-Identifier: MIT
**
** sha256.c - SHA-256 (FIPS 180-4), for the layers that use no OpenSSL. */

#include "base/sha256.h"

#include <string.h>

#define BLOCK 64 /* bytes */

static const uint32_t round_constants[64] = {
  0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1,
  0x923f82a4, 0xab1c5ed5, 0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3,
  0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174, 0xe49b69c1, 0xefbe4786,
  0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
  0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147,
  0x06ca6351, 0x14292967, 0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13,
  0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85, 0xa2bfe8a1, 0xa81a664b,
  0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
  0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a,
  0x5b9cca4f, 0x682e6ff3, 0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208,
  0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2 };

static uint32_t rotate (uint32_t word, unsigned bits) {
  return word >> bits | word << (32 - bits);
}

/* The first 16 words of 'w' are the block. */
static void compress (uint32_t hash[8], uint32_t w[64]) {
  uint32_t v[8];
  memcpy (v, hash, sizeof v);
  for (size_t t = 16; t < 64; t++) {
    uint32_t x = w[t - 15], y = w[t - 2];
    w[t] = w[t - 16] + (rotate (x, 7) ^ rotate (x, 18) ^ x >> 3) + w[t - 7]
           + (rotate (y, 17) ^ rotate (y, 19) ^ y >> 10);
  }
  for (size_t t = 0; t < 64; t++) {
    uint32_t a = v[0], e = v[4];
    uint32_t t1 = v[7] + (rotate (e, 6) ^ rotate (e, 11) ^ rotate (e, 25))
                  + ((e & v[5]) ^ (~e & v[6])) + round_constants[t] + w[t];
    uint32_t t2 = (rotate (a, 2) ^ rotate (a, 13) ^ rotate (a, 22))
                  + ((a & v[1]) ^ (a & v[2]) ^ (v[1] & v[2]));
    memmove (v + 1, v, 7 * sizeof *v);
    v[4] += t1;
    v[0] = t1 + t2;
  }
  for (size_t i = 0; i < 8; i++) {
    hash[i] += v[i];
  }
}

void raft_sha256_hex (const uint8_t *data, size_t size,
                      uint8_t digits[RAFT_SHA256_DIGITS]) {
  uint32_t hash[8] = {
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
    0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19 };
  /* The data is followed by the byte 0x80, zeros, and its length in bits. */
  size_t padded = (size + 8) / BLOCK * BLOCK + BLOCK;
  for (size_t block = 0; block < padded; block += BLOCK) {
    uint32_t w[64] = { 0 };
    for (size_t i = 0; i < BLOCK && block + i <= size; i++) {
      uint32_t byte = block + i < size ? data[block + i] : 0x80;
      w[i / 4] |= byte << (24 - i % 4 * 8);
    }
    if (block + BLOCK == padded) {
      w[14] = (uint32_t)((uint64_t)size >> 29);
      w[15] = (uint32_t)(size << 3);
    }
    compress (hash, w);
  }
  for (size_t i = 0; i < RAFT_SHA256_DIGITS; i++) {
    uint32_t digit = hash[i / 8] >> (28 - i % 8 * 4) & 15;
    digits[i] = (uint8_t)"0123456789abcdef"[digit];
  }
}
