/* SPDX-License-Identifier: MIT
**
** yield_leadership.c - leaves the leadership to a member that can serve better.
**
** Raft elects a member for its log, but that member's state may be wrong
** (machine/integrity.c), or it may be a witness, which has no state. It cannot
** simply refuse to lead, since it may be the only one with all entries. So it
** tells the engine how far to "defer" to others in elections, and if it leads
** anyway, it transfers the leadership to a voter whose state is sound.
**
** Rule: a leader that must leave refuses all calls, and tries the sound voters
**       in turn. They may all be unable to win, so it serves again after
**       TRANSFERS_MAX attempts. It then makes one attempt every RETRY_US.
** Rule: a witness never serves. It leads until a voter has all its entries.
**       In its next term it goes on to the next voter, because the last one
**       may win each election and still reach too few members to commit. */

#include "replica/machine/integrity.h"
#include "replica/members/members.h"
#include "replica/requests/requests.h"
#include "replica/top.h"

#define TRANSFERS_MAX 10
#define RETRY_US (30 * RAFT_SECOND)

/* Counts attempts, since a transfer succeeds as soon as this member steps down.
** The successor can still lose its election. */
static bool maybe_transfer (struct replica *replica) {
  struct raft_status raft;
  struct raft_detail why;
  raft_id successor;
  raft_get_status (replica->raft, &raft);
  if (raft.transferee != RAFT_ID_NONE) {
    return false;
  }
  successor = replica_integrity_successor (replica, replica->handovers);
  replica->handovers++;
  replica->handover_at = replica->now;
  return replica_transfer (replica, successor, &why) == RAFT_OK;
}

static enum raft_deference wanted_deference (const struct replica *replica) {
  if (replica->options.is_witness) {
    return RAFT_DEFERS_ALWAYS;
  }
  if (replica->role == RAFT_LEADER && replica->handovers >= TRANSFERS_MAX
      && replica->now < replica->handover_at + RETRY_US) {
    return RAFT_DEFERS_NOT;
  }
  return replica_integrity_deference (replica);
}

bool replica_process_yield (struct replica *replica) {
  enum raft_deference wanted = wanted_deference (replica);
  bool must_leave
    = wanted >= RAFT_DEFERS_WHOLLY && replica->role == RAFT_LEADER;
  if (replica->handovers > 0 && !replica->options.is_witness
      && replica_integrity_is_sound (replica, replica->leader)) {
    replica->handovers = 0;
  }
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
