/* SPDX-License-Identifier: MIT
**
** work.h - cheap checks of whether the member may have work to do on applying
** entries or on client sessions.
**
** replica/pending.c states the rules that these functions must obey. */

#ifndef RAFT_REPLICA_MACHINE_WORK_H
#define RAFT_REPLICA_MACHINE_WORK_H

#include "replica/inside.h"
#include "replica/machine/inside.h"

static inline bool replica_apply_may_work (const struct replica *replica) {
  const struct replica_apply *apply = &replica->machine->apply;
  return apply->batch_end != 0 ? apply->is_answered
                               : apply->must_report || apply->next < apply->end;
}

static inline bool replica_sessions_may_work (const struct replica *replica) {
  return !replica_session_is_swept (&replica->machine->sessions);
}

#endif
