/* SPDX-License-Identifier: MIT
**
** hit.c - the names of the ways in which an injected fault can strike. */

#include "base/hit.h"

const char *const raft_hit_names[RAFT_HIT_COUNT + 1] = {
#define X(symbol, name) name,
  RAFT_HITS (X)
#undef X
};
