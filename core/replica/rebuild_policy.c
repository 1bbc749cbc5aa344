/* SPDX-License-Identifier: MIT
**
** rebuild_policy.c - decides when a query is cut off, and when the machine is
** rebuilt.
**
** A query that never ends would block all commands. But cutting it off "spoils"
** the machine's state, which must then be rebuilt from the newest snapshot and
** the log (machine/rebuild.c). Since that is costly, a query is cut off only at
** its time limit, when the member ends, or when its client has given up and it
** has run for as long as a rebuild would take, plus a grace period. */

#include "replica/common/activity.h"
#include "replica/machine/machine.h"
#include "replica/machine/rebuild.h"
#include "replica/requests/fair_queue.h"
#include "replica/requests/runaway.h"
#include "replica/slow.h"
#include "replica/snapshot/snapshot.h"
#include "replica/top.h"
#include "replica/upgrade/upgrade.h"

/* A query without a client may be about to end by itself. So it gets as much
** time as the rebuild would cost, and the grace period of
** requests/runaway.c. */
bool replica_should_cancel (const struct replica *replica,
                            const struct machine_request *query,
                            raft_time ran_us) {
  raft_time limit = replica->options.limits.query_time_us;
  raft_time grace
    = replica_runaway_grace_us (replica) + replica_rebuild_us (replica);
  if (!replica_is_running (replica) || (limit != 0 && ran_us >= limit)) {
    return true;
  }
  return ran_us >= grace && replica_is_given_up (replica, query);
}

bool replica_is_spoiled (const struct replica *replica) {
  return replica_is_active (replica, ACTIVITY_SPOILED);
}

bool replica_process_rebuild (struct replica *replica) {
  if (replica_snapshot_index (replica) > replica_applied (replica)) {
    return replica_rebuild_forgo (replica); /* it is being installed */
  }
  if (!replica_rebuild_begin (replica)) {
    return false;
  }
  replica_convert_reset (replica); /* opening drops a converted state */
  replica_restore_for_rebuild (replica);
  return true;
}
