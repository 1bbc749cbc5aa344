/* SPDX-License-Identifier: MIT
**
** defer.c - leaves the leadership to a member with a sound state, when
** machine/standing.c says so. */

#include "replica/machine/standing.h"
#include "replica/members/members.h"
#include "replica/requests/requests.h"
#include "replica/top.h"

/* A transfer that has failed is repeated at once, because this leader refuses
** all calls anyway. */
static bool maybe_transfer (struct replica *replica) {
  struct raft_status raft;
  struct raft_detail why;
  raft_get_status (replica->raft, &raft);
  return raft.transferee == RAFT_ID_NONE
         && replica_transfer (replica, replica_standing_successor (replica),
                              &why) == RAFT_OK;
}

bool replica_process_deference (struct replica *replica) {
  enum raft_deference wanted = replica_standing_deference (replica);
  bool must_leave
    = wanted == RAFT_DEFERS_WHOLLY && replica->role == RAFT_LEADER;
  if (wanted != replica->deference) {
    struct raft_event event
      = { .kind = RAFT_EVENT_DEFER, .as.deference = wanted };
    if (!replica_step_or_retry (replica, &event)) {
      return false;
    }
    replica->deference = wanted;
    if (must_leave) {
      replica_fail_reads (replica, RAFT_EBUSY);
    }
    return true;
  }
  return must_leave && maybe_transfer (replica);
}
