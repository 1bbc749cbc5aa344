/* SPDX-License-Identifier: MIT
**
** work.h - tests whether versions of the machine may have pending work.
**
** replica/pending.c states the rules for these tests. */

#ifndef RAFT_REPLICA_UPGRADE_WORK_H
#define RAFT_REPLICA_UPGRADE_WORK_H

#include "replica/inside.h"
#include "replica/upgrade/inside.h"

/* A member that runs its own file in storage format 1 never gets a version. */
static inline bool replica_first_may_work (const struct replica *replica) {
  const struct replica_upgrade *upgrade = replica->upgrade;
  return (replica->version.features & WIRE_FEATURE_FORMAT_2) != 0
         || !upgrade->code.is_loaded || upgrade->code.is_missing
         || upgrade->code.running.number != 0 || upgrade->first.index != 0;
}

static inline bool replica_upgrade_may_work (const struct replica *replica) {
  const struct replica_upgrade *upgrade = replica->upgrade;
  return upgrade->forward.is_pending || upgrade->decide.stage != DECIDE_IDLE
         || (upgrade->versions.current.number == 0
               ? replica_first_may_work (replica)
               : upgrade->versions.proposed.number != 0);
}

#endif
