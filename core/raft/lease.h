/* SPDX-License-Identifier: MIT
**
** lease.h - the leases of a leader (lease.c), for the engine's other files. */

#ifndef RAFT_RAFT_LEASE_H
#define RAFT_RAFT_LEASE_H

#include "raft/progress.h"

struct raft;

/* Blocks voting for 'lease_us', as a leader's AppendEntries has requested. */
void raft_lease_acknowledge (struct raft *raft, raft_time lease_us);
/* Blocks voting for one lease duration. Called when a member starts, since it
** may have promised a leader not to vote just before it stopped. */
void raft_lease_assume (struct raft *raft);
/* Returns whether a lease prevents this member from voting. */
bool raft_lease_blocks_vote (const struct raft *raft);
void raft_lease_grant (struct raft *raft, struct raft_progress *progress);
void raft_lease_on_result (struct raft *raft, struct raft_progress *progress,
                           uint64_t round);
/* Returns whether this member holds a lease, so that no other can be leader. */
bool raft_lease_is_valid (const struct raft *raft);

#endif
