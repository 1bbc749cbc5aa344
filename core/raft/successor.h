/* SPDX-License-Identifier: MIT
**
** successor.h - which member can serve soonest as the next leader. */

#ifndef RAFT_RAFT_SUCCESSOR_H
#define RAFT_RAFT_SUCCESSOR_H

#include "raft/progress.h"

/* Returns whether 'one' is preferred to 'other' as the next leader. */
bool raft_is_preferred (const struct raft *raft,
                        const struct raft_progress *one,
                        const struct raft_progress *other);
bool raft_is_replaying (const struct raft *raft, raft_id member);
/* Returns whether the disk or state machine of 'member' is slow, and not
** clearly faster than this member's. */
bool raft_is_as_slow (const struct raft *raft, raft_id member);
bool raft_knows_better_candidate (const struct raft *raft);
/* Returns whether this pre-candidate should withdraw in favour of the sender of
** the pre-vote request 'm'. */
bool raft_gives_way (const struct raft *raft, const struct raft_message *m);

#endif
