/* SPDX-License-Identifier: MIT
**
** past.c - keeps a simulated member's record of its results (replica/past.h).
**
** The record lies beside the simulated disk. Writing it causes no event and no
** random decision, so recorded runs stay as they were. */

#include "sim/check/check.h"
#include "sim/member/member.h"

void sim_past_store (struct sim_member *member) {
  struct replica_past record;
  if (member->replica != NULL && replica_get_past (member->replica, &record)) {
    member->past = record;
    member->past_due = member->sim->now + RAFT_SECOND;
  }
}

/* The checks end a run at the first result that really differs. So a member
** that gets this far raises a false alarm, or has lost a part of its state. */
void sim_past_on_changed (void *owner, const struct replica_past_news *news) {
  struct sim_member *member = owner;
  sim_past_store (member);
  if (news->event == PAST_REPLAY_DIFFERS && member->sim->options.checks > 0) {
    sim_violate (member->sim, "result_hash",
                 "member %llu replays the entries %llu to %llu differently",
                 (unsigned long long)member->id,
                 (unsigned long long)news->first,
                 (unsigned long long)news->last);
  }
}
