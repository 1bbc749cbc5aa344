/* SPDX-License-Identifier: MIT
**
** work.h - tests whether the code in this directory may have work to do.
**
** Each replica_PART_may_work is a cheap test: if it is false,
** replica_process_PART has nothing to do. replica/pending.c has the full
** rules. */

#ifndef RAFT_REPLICA_MEMBERS_WORK_H
#define RAFT_REPLICA_MEMBERS_WORK_H

#include "replica/inside.h"
#include "replica/members/inside.h"

static inline bool replica_peers_may_work (const struct replica *replica) {
  return replica->members->peers.has_work;
}

/* Returns whether a configuration change may need another step. */
static inline bool replica_is_changing (const struct replica *replica) {
  return replica->members->admin.is_changing || replica->members->is_joint;
}

static inline bool replica_change_may_work (const struct replica *replica) {
  return replica_is_changing (replica);
}

static inline bool replica_transfer_may_work (const struct replica *replica) {
  return replica->members->admin.is_handed_over;
}

static inline bool replica_members_may_work (const struct replica *replica) {
  const struct replica_members *members = replica->members;
  return (members->dialled.settled != members->configuration_index
          || members->dialled.removed_at != 0)
         && replica->commit >= members->configuration_index;
}

static inline bool replica_features_may_work (const struct replica *replica) {
  uint64_t agreed = replica->members->features.agreed;
  uint64_t own = replica->version.features;
  return (agreed & ~own) != 0
         || ((own & ~(agreed | WIRE_FEATURES_PAIRWISE)) != 0
             && replica->role == RAFT_LEADER);
}

#endif
