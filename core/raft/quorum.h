/* SPDX-License-Identifier: MIT
**
** quorum.h - counts votes and finds the value that a majority has reached.
**
** Pure functions over small arrays, each for one set of voters. In a joint
** configuration the caller combines the results of both sets (Diss. 4.3). The
** result for an empty set is chosen so that the other set decides.
** Sources: Diss. 3.6.2 (commit); raft.tla, AdvanceCommitIndex. */

#ifndef RAFT_RAFT_QUORUM_H
#define RAFT_RAFT_QUORUM_H

#include "raft/raft.h"

enum raft_vote_outcome { RAFT_VOTE_PENDING, RAFT_VOTE_WON, RAFT_VOTE_LOST };

/* Inserts 'value' into an ascending array that has 'count' elements so far.
** This is a step of insertion sort without a branch that depends on the
** values, which is the fastest way to sort so few elements. */
static inline void raft_quorum_insert (uint64_t *sorted, uint32_t count,
                                       uint64_t value) {
  for (uint32_t i = 0; i < count; i++) {
    uint64_t other = sorted[i];
    sorted[i] = other < value ? other : value;
    value = other < value ? value : other;
  }
  sorted[count] = value;
}

/* Returns the highest value that a majority of voters has reached. 'reached'
** has one value per voter, 0 for a voter without any. For an empty set (count
** 0) the result is UINT64_MAX. 'count' is at most RAFT_MEMBERS_MAX.
**
** If the values are match indexes, the result is the index that may be
** committed. For heartbeat rounds, the result is the last round that a majority
** has answered. If the values are the times of the voters' last responses, a
** majority has responded at or after the resulting time. */
uint64_t raft_quorum_reached (const uint64_t *reached, uint32_t count);

/* Returns the result of an election among 'count' voters. An empty set counts
** as won, so that the empty set of outgoing voters has no effect outside a
** joint configuration. */
enum raft_vote_outcome raft_quorum_vote (uint32_t granted, uint32_t refused,
                                         uint32_t count);

#endif
