/* SPDX-License-Identifier: MIT
**
** checksum.c - the only file that includes the implementation of XXH3. */

#include <string.h>

#include "base/checksum.h"
#include "base/slice.h"

/* At -O2, gcc does not unroll the inner loop of XXH3. The loop then keeps its
** accumulators in memory and takes twice as long. */
#if defined(__OPTIMIZE__) && !defined(__clang__)
#define CHECKSUM_IS_UNROLLED
#pragma GCC push_options
#pragma GCC optimize ("peel-loops")
#endif

#define XXH_INLINE_ALL
#include <xxhash.h>

/* Version 0.8 declared the values of 0.7.4 final. */
_Static_assert (XXH_VERSION_NUMBER >= 704,
                "this xxHash computes other checksums: install 0.8 or newer");

__attribute__ ((flatten))
uint64_t raft_checksum (const void *data, size_t size, uint64_t salt) {
  return XXH3_64bits_withSeed (data, size, salt);
}

uint64_t raft_checksum_slices (const struct raft_slice *slices, size_t count,
                               uint64_t salt) {
  XXH3_state_t state;
  if (count == 1) {
    return raft_checksum (slices[0].data, slices[0].size, salt);
  }
  /* XXH3's reset function reads the old seed, so 'state' must be initialised
  ** first. */
  memset (&state, 0, sizeof state);
  (void)XXH3_64bits_reset_withSeed (&state, salt);
  for (size_t i = 0; i < count; i++) {
    (void)XXH3_64bits_update (&state, slices[i].data, slices[i].size);
  }
  return XXH3_64bits_digest (&state);
}

#ifdef CHECKSUM_IS_UNROLLED
#pragma GCC pop_options
#endif
