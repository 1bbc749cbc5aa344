/* SPDX-License-Identifier: MIT
**
** quorum.c - counts votes and finds the value that a majority has reached. */

#include "raft/quorum.h"

#include "base/panic.h"

/* Returns the highest value that a majority has reached. For example, if five
** voters have reached 2, 4, 7, 7 and 9, the result is 7, because three voters
** have reached 7 but only one has got further. */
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
