/* SPDX-License-Identifier: MIT
**
** disk_rollback.h - members that restart with an older copy of their disk.
**
** Such a member is "rolled back" (the fault set_back). The simulator checks two
** invariants. If a running, connected member knows of log data that a rollback
** has removed, the rolled-back member must handle no message. A member that was
** not rolled back must never stop with RAFT_EROLLED_BACK. */

#ifndef RAFT_SIM_FAULTS_DISK_ROLLBACK_H
#define RAFT_SIM_FAULTS_DISK_ROLLBACK_H

#include "sim/member/member.h"

/* To be called after the engine of 'member' has handled the message in
** 'event'. */
void sim_disk_rollback_on_message (struct simulation *sim,
                                   struct sim_member *member,
                                   const struct sim_event *event);
/* To be called when it has opened its log. A rollback that may go unnoticed
** counts as a lying disk (loss_limit.h). */
void sim_disk_rollback_on_open (struct sim_member *member);
/* To be called when the member's process has ended. */
void sim_disk_rollback_on_end (struct sim_member *member);
/* Restarts a member with the older copy 'number' of its disk, and returns true.
** Does so only if the rollback is certain to be detected, which requires that
** another member knows of a log batch that the copy lacks. Otherwise does
** nothing and returns false. */
bool sim_disk_rollback (struct simulation *sim, struct sim_member *member,
                        uint64_t number);

#endif
