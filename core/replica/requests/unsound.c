/* SPDX-License-Identifier: MIT
**
** unsound.c - a member whose state is wrong sends its readers to the leader,
** when machine/standing.c says so.
**
** Rule: the error is not_leader, after which the clients of every version ask
**       another member.
** Rule: a read is refused wherever it waits, and also when the machine has
**       answered it. The entries that it waited for may reveal the trouble. */

#include "replica/inside.h"
#include "replica/machine/standing.h"
#include "replica/requests/inside.h"

bool replica_unsound_refuses (struct replica *replica, uint32_t slot) {
  struct replica_reads *reads = &replica->requests->reads;
  const struct replica_read *read = replica_reads_at (reads, slot);
  if (read->takes_any_state || !replica_standing_refuses_reads (replica)) {
    return false;
  }
  replica_answer_error (replica, &read->caller, RAFT_ENOT_LEADER,
                        "the state of this member is wrong (replay_differs): "
                        "ask another member");
  replica_reads_end (reads, slot);
  return true;
}

void replica_unsound_sweep (struct replica *replica) {
  const struct replica_reads *reads = &replica->requests->reads;
  if (!replica_standing_refuses_reads (replica)) {
    return;
  }
  for (int state = READ_INTAKE; state <= READ_READY; state++) {
    uint32_t slot = reads->lists[state].first;
    while (slot != 0) {
      uint32_t next = reads->slots[slot].links[READ_LINK_STATE].next;
      (void)replica_unsound_refuses (replica, slot);
      slot = next;
    }
  }
}
