/* SPDX-License-Identifier: MIT
**
** pause.h - avoids snapshots that would pause the leader (pause.c). A machine
** that cannot fork applies no commands while it copies its state. So the leader
** skips the snapshot at one SNAPSHOT entry, and transfers leadership to a
** successor before the next such entry. Only files in this directory may use
** this header. */

#ifndef RAFT_REPLICA_SNAPSHOT_PAUSE_H
#define RAFT_REPLICA_SNAPSHOT_PAUSE_H

#include "port/state.h"

struct replica;

struct replica_pause {
  /* Index of the SNAPSHOT entry that this member skipped as the leader. It is 0
  ** again once the member takes a snapshot at a later SNAPSHOT entry. */
  raft_index skipped;
  raft_time expected_us; /* the machine's latest estimate of the pause */
  bool expects_hashes;   /* the machine's snapshots have state hashes */
  bool has_tried;        /* a transfer has begun since the skipped entry */
  /* The time at which the search for a successor ends; 0: it has not begun. */
  raft_time search_until;
  /* Clients' requests wait for the new leader until this time at most; 0: they
  ** do not wait. */
  raft_time hold_until;
  /* After transferring leadership, this member expects the new leader's
  ** SNAPSHOT entry, and thus its own pause, before this time. */
  raft_time expected_until;
};

RAFT_HIDDEN_BEGIN

/* Returns the longest acceptable pause for the snapshot that is about to begin,
** or 0 if the snapshot has to be taken in any case. */
raft_time replica_pause_limit (const struct replica *replica);
/* Called when the machine has declined the snapshot at 'index', because the
** snapshot would pause the machine for longer than replica_pause_limit
** allows. */
void replica_pause_on_declined (struct replica *replica, raft_index index,
                                const struct machine_state_request *state);
/* Called when the machine has begun its snapshot at a SNAPSHOT entry. 'state'
** holds the machine's estimate of the pause. */
void replica_pause_on_frozen (struct replica *replica,
                              const struct machine_state_request *state);
/* Called when the leader is about to propose a SNAPSHOT entry. Transfers
** leadership instead, if that avoids a pause. Returns true if the proposal has
** to wait. */
bool replica_pause_avoid (struct replica *replica);

static inline raft_time replica_pause_deadline (
  const struct replica_pause *pause) {
  return pause->hold_until != 0 ? pause->hold_until : RAFT_TIME_MAX;
}

RAFT_HIDDEN_END

#endif
