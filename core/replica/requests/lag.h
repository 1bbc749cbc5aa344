/* SPDX-License-Identifier: MIT
**
** lag.h - whether a member keeps up with its leader and its queries (lag.c). */

#ifndef RAFT_REPLICA_REQUESTS_LAG_H
#define RAFT_REPLICA_REQUESTS_LAG_H

#include "base/types.h"

struct replica;

struct replica_lag {
  raft_index leader_commit; /* as in the leader's last AppendEntries */
  /* While this member lacks committed entries: the last one that it has stored,
  ** and since when; otherwise stored_at is 0. */
  raft_index stored;
  raft_time stored_at;
  raft_index must_apply;    /* the log counts as stalled until then */
  raft_time asked_at;       /* since when the engine owes a read index; or 0 */
  raft_time leaderless_at;  /* since when no leader is known; 0: one is */
};

/* Called with the commit index of each AppendEntries of the current leader. */
void replica_lag_on_append (struct replica *replica, raft_index commit);
/* Refuses the reads that would wait at a member that cannot keep up. */
bool replica_process_lag (struct replica *replica);

/* Returns whether this member has stored nothing for a while although it lacked
** committed entries, and has not caught up since. */
bool replica_is_log_stalled (const struct replica *replica);
/* Returns whether the leader has left a request for a read index unanswered. */
bool replica_is_read_stalled (const struct replica *replica);
/* Returns whether the machine has queries, and has answered none for as long as
** the limit apply_stall. */
bool replica_is_query_stalled (const struct replica *replica);
/* Returns why this member refuses follower reads, or NULL if it does not. */
const char *replica_why_lagging (const struct replica *replica);

#endif
