/* SPDX-License-Identifier: MIT
**
** rebuild.h - brings a spoiled machine back to the applied index.
** rebuild_policy.c calls these functions in their order here. */

#ifndef RAFT_REPLICA_MACHINE_REBUILD_H
#define RAFT_REPLICA_MACHINE_REBUILD_H

#include "session/contents.h"

struct replica;

/* Records that a query or a snapshot has spoiled the machine. */
void replica_machine_spoil (struct replica *replica);
/* Returns false if the rebuild cannot begin yet. */
bool replica_rebuild_begin (struct replica *replica);
/* Opens the machine with the code of a snapshot whose encoded versions are
** 'stored'. After a failure the member stops before 'done' is called. */
void replica_rebuild_open (struct replica *replica, struct raft_slice stored,
                           void (*done) (struct replica *replica));
/* Applies the entries after 'index' again, and then lets the member go on.
** Takes over *meta, the metadata of the snapshot at 'index'. Without a
** snapshot, 'index' is 0 and 'meta' is NULL. */
void replica_rebuild_from (struct replica *replica, raft_index index,
                           struct session_meta *meta);
void replica_rebuild_free (struct replica *replica);
/* Called in place of a rebuild, while a received snapshot replaces the state.
** Drops the entries that wait for the machine. Returns whether it did. */
bool replica_rebuild_forgo (struct replica *replica);

#endif
