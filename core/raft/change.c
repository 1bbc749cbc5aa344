/* SPDX-License-Identifier: MIT
**
** change.c - configuration changes on a leader.
**
**   simple ──one voter added or removed, any learners──► simple
**      │                                                    ▲
**      └────────────► joint ────────────────────────────────┘
**           both majorities decide     only the new voters decide
**
** A simple configuration has a single set of voters. A direct step between two
** simple configurations adds or removes at most one voter, so that their
** majorities overlap. Larger changes use a joint configuration, in which a
** majority of both sets must agree (Diss. 4.1, 4.3).
**
** No change may start before an entry of the current term is committed.
** Otherwise two successive leaders could each make a change without knowing of
** the other's, and the resulting majorities might not overlap (Ongaro on
** raft-dev, 2015).
**
** A leader that is not a voter of the new configuration continues to lead,
** without counting itself, until that configuration is committed (Diss.
** 4.2.2).
**
** The engine does not leave a joint configuration by itself. Its caller
** (replica/members/change.c) proposes the final configuration with another
** CONFIGURE event. */

#include "raft/state.h"

bool raft_is_changing (const struct raft *raft) {
  return raft->membership.latest_index > raft->commit;
}

/* ---- starting a change -------------------------------------------------- */

static bool change_is_step (const struct raft_configuration *from,
                            const struct raft_configuration *to) {
  if (from->outgoing.count > 0) {
    return to->outgoing.count == 0
           && raft_id_set_equals (&from->voters, &to->voters);
  }
  if (to->outgoing.count > 0) {
    return raft_id_set_equals (&from->voters, &to->outgoing);
  }
  return raft_id_set_difference (&from->voters, &to->voters) <= 1;
}

static int change_is_allowed (const struct raft *raft,
                              const struct raft_event *event) {
  const struct raft_membership *membership = &raft->membership;
  raft_index expected = event->as.configure.expected;
  if (raft->role != RAFT_LEADER) {
    return RAFT_ENOT_LEADER;
  }
  if (raft->disk_full) {
    return RAFT_EDISK_FULL;
  }
  if (expected != 0 && expected != membership->latest_index) {
    return RAFT_ECONFLICT;
  }
  if (raft->transferee != RAFT_ID_NONE || raft_is_changing (raft)
      || raft->commit < raft->term_start) {
    return RAFT_EBUSY;
  }
  if (!raft_configuration_is_valid (event->as.configure.value)
      || !change_is_step (&membership->latest, event->as.configure.value)) {
    return RAFT_EINVALID;
  }
  return RAFT_OK;
}

static void change_trace (struct raft *raft) {
  const struct raft_configuration *value = &raft->membership.latest;
  raft_trace_event (raft, CONFIGURE, raft->membership.latest_index,
                    value->voters.count, value->outgoing.count,
                    value->learners.count);
}

int raft_on_configure (struct raft *raft, const struct raft_event *event) {
  struct raft_entry entry = event->as.configure.entry;
  int status = change_is_allowed (raft, event);
  if (status != RAFT_OK) {
    return status;
  }
  entry.kind = RAFT_ENTRY_CONFIGURATION;
  raft_append_own (raft, &entry);
  raft_membership_append (&raft->membership, event->as.configure.value,
                          raft->log.last);
  /* Only one change is uncommitted at a time, on which lost.c relies. */
  raft_assert (raft->membership.previous_index <= raft->commit);
  change_trace (raft);
  raft_update_followers (raft);
  raft_replicate (raft);
  /* Under the new configuration, the responses received so far may already form
  ** a majority for waiting reads. */
  raft_maybe_confirm_reads (raft);
  return RAFT_OK;
}

/* ---- completing a change ------------------------------------------------ */

/* Sends the commit index to all members, so that removed members also learn
** that the change is committed. The leader then stops sending to the removed
** members. */
static void change_finish (struct raft *raft) {
  raft_broadcast_heartbeat (raft);
  raft_update_followers (raft);
}

/* Makes a leader that is no longer a voter step down. It first asks the voter
** best suited to lead to start an election, so that the cluster need not wait
** for an election timeout. */
static void change_step_down (struct raft *raft) {
  raft_id successor = raft_best_successor (raft);
  if (successor != RAFT_ID_NONE) {
    raft_send_timeout_now (raft, successor);
  }
  raft_become_follower (raft, raft->term, RAFT_ID_NONE, RAFT_REASON_REMOVED);
}

void raft_on_change_committed (struct raft *raft, raft_index before) {
  raft_index index = raft->membership.latest_index;
  bool is_first = raft->membership.previous_index == 0;
  if (is_first || index > raft->commit || index <= before) {
    return;
  }
  raft_trace_event (raft, CHANGED, index,
                    raft->membership.latest.outgoing.count);
  change_finish (raft);
  if (!raft_configuration_votes (&raft->membership.latest,
                                 raft->options.id)) {
    change_step_down (raft);
  }
}
