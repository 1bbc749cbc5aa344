/* SPDX-License-Identifier: MIT
**
** internal.h - functions that the checks share. For core/sim/check only. */

#ifndef RAFT_SIM_CHECK_INTERNAL_H
#define RAFT_SIM_CHECK_INTERNAL_H

#include "sim/check/check.h"

/* Returns the timings of the members, with their defaults filled in. */
struct raft_timings sim_check_timings (const struct simulation *sim);

/* Returns the record of which member led 'term', creating an empty record if
** there is none. */
struct check_leadership *sim_check_leadership (struct sim_checks *checks,
                                               raft_term term);

void sim_check_log (struct simulation *sim, struct sim_member *member,
                    const struct raft_status *status);
/* If the log was compacted or replaced by a snapshot, checks that the snapshot
** covers only committed entries. */
void sim_check_base (struct simulation *sim, struct sim_member *member,
                     const struct raft_status *status);
/* To be called when the state machine was restored from a snapshot that covers
** the log up to index 'base'. */
void sim_check_restored (struct simulation *sim, struct sim_member *member,
                         raft_index base);
void sim_check_members (struct simulation *sim, struct sim_member *member,
                        const struct raft_status *status);
void sim_check_match (struct simulation *sim, struct sim_member *member,
                      const struct raft_status *status);
void sim_check_commit (struct simulation *sim, struct sim_member *member,
                       const struct raft_status *status);
/* Two checks of a new leader. Call sim_check_election (one leader per term)
** before sim_check_log. Call sim_check_leader (the leader is a voter and has
** all committed entries) after sim_check_log has updated the checker's copy of
** the log. */
void sim_check_election (struct simulation *sim, struct sim_member *member,
                         const struct raft_status *status);
void sim_check_leader (struct simulation *sim, struct sim_member *member,
                       const struct raft_status *status);
/* Checks that a newly elected leader has received a majority of the votes. */
void sim_check_elected (struct simulation *sim, struct sim_member *member,
                        const struct raft_status *status);
void sim_check_leadership_steps (struct simulation *sim,
                                 struct sim_member *member,
                                 const struct raft_status *status);
void sim_check_votes (struct simulation *sim, struct sim_member *member,
                      const struct raft_status *status);
void sim_check_claims (struct simulation *sim, struct sim_member *member,
                       const struct raft_status *status);
/* Called when the member's database is opened, and has the commands up to
** 'held' already. */
void sim_check_held (struct simulation *sim, struct sim_member *member,
                     raft_index held);
/* Called when the member's machine begins a snapshot. */
void sim_check_snapshot_index (struct simulation *sim,
                               const struct sim_member *member);
void sim_check_hash (struct simulation *sim, struct sim_member *member);
/* Checks that the term, vote and entries that the member reports as durable
** would survive a power loss at this moment. */
void sim_check_disk (struct simulation *sim, struct sim_member *member,
                     const struct raft_status *status);
/* Checks that a power loss would not undo an erasure that the member has just
** confirmed. */
void sim_check_erasure (struct simulation *sim, struct sim_member *member);
/* Records that 'member' votes for 'candidate' in 'term', and checks that it has
** voted for no other candidate in that term. */
void sim_check_vote (struct simulation *sim, raft_id member, raft_term term,
                     raft_id candidate);

#endif
