/* SPDX-License-Identifier: MIT
**
** quorum.c - counts votes and finds the value that a majority has reached. */

#include "raft/quorum.h"

#include "base/panic.h"

/* Example with five voters:  2  4  7  7  9
**                                  ^ (5 - 1) / 2 = 2
** Three of five values are at or to the right of this position, so a majority
** has reached 7. No higher value has been reached by three voters. */
uint64_t raft_quorum_reached (const uint64_t *reached, uint32_t count) {
  uint64_t sorted[RAFT_MEMBERS_MAX];
  raft_assert (count <= RAFT_MEMBERS_MAX);
  if (count == 0) {
    return UINT64_MAX;
  }
  for (uint32_t i = 0; i < count; i++) {
    raft_quorum_insert (sorted, i, reached[i]);
  }
  return sorted[(count - 1) / 2];
}

enum raft_vote_outcome raft_quorum_vote (uint32_t granted, uint32_t refused,
                                         uint32_t count) {
  uint32_t majority = count / 2 + 1;
  raft_assert (granted + refused <= count);
  if (count == 0 || granted >= majority) {
    return RAFT_VOTE_WON;
  }
  if (count - refused < majority) {
    return RAFT_VOTE_LOST;
  }
  return RAFT_VOTE_PENDING;
}
