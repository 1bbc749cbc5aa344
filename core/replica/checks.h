/* SPDX-License-Identifier: MIT
**
** checks.h - what only the simulator's checks ask of a member. */

#ifndef RAFT_REPLICA_CHECKS_H
#define RAFT_REPLICA_CHECKS_H

#include "replica/replica.h"

/* Returns the position of the log's last durable write (wal/wal.h). */
struct wal_position replica_position (const struct replica *replica);
/* Returns whether the member has just started, and ignores Raft messages
** because a peer has not answered its greeting (members/position.c). */
bool replica_awaits_peers (const struct replica *replica);
/* Returns whether the member has opened its log, and found no entry in it. */
bool replica_found_empty_log (const struct replica *replica);
/* Returns the parked queries in turn, beginning with *slot == 0. */
bool replica_next_parked (const struct replica *replica, uint32_t *slot,
                          struct machine_entry *query);
/* Returns the index of the ERASE entry of the latest erasure that this process
** confirms, or 0. Sets whether the member says that it has left files. */
raft_index replica_erased_before (const struct replica *replica,
                                  bool *has_left_files);
/* On the leader of a new cluster: returns the voter to which it tries to hand
** over, because a majority runs that voter's code. Otherwise returns 0. */
raft_id replica_first_successor (const struct replica *replica);

#endif
