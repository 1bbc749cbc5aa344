/* SPDX-License-Identifier: MIT
**
** work.h - tests whether upgrades of the machine's code may have pending work.
**
** Each replica_PART_may_work is a cheap test: if it is false,
** replica_process_PART has nothing to do. replica/pending.c has the full
** rules. */

#ifndef RAFT_REPLICA_UPGRADE_WORK_H
#define RAFT_REPLICA_UPGRADE_WORK_H

#include "replica/inside.h"
#include "replica/upgrade/inside.h"

/* Tests for work in first.c, which writes version 1 of the code to the log.
** Returns false for a member that is limited to stored format 1 and runs its
** local source file, because that member's log never gets a version. */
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

static inline raft_time replica_decide_deadline (
  const struct replica *replica) {
  const struct upgrade_decide *decide = &replica->upgrade->decide;
  if (decide->stage == DECIDE_TRYING
      && replica_preflight_deadline (replica) < decide->deadline) {
    return replica_preflight_deadline (replica);
  }
  return decide->stage != DECIDE_IDLE && decide->stage <= DECIDE_POLLING
           ? decide->deadline : RAFT_TIME_MAX;
}

static inline raft_time replica_upgrade_deadline (
  const struct replica *replica) {
  const struct upgrade_forward *forward = &replica->upgrade->forward;
  raft_time leader = replica_decide_deadline (replica);
  raft_time member = replica->upgrade->versions.current.number == 0
                       ? replica_first_deadline (replica)
                       : replica_convert_deadline (replica);
  if (forward->is_pending && forward->deadline < member) {
    member = forward->deadline;
  }
  return leader < member ? leader : member;
}

#endif
