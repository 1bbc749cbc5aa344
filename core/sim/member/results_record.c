/* SPDX-License-Identifier: MIT
**
** results_record.c - keeps a simulated member's record of its results
** (replica/results_record.h).
**
** The record lies beside the simulated disk, and writing it takes no time. */

#include "sim/check/check.h"
#include "sim/member/member.h"

void sim_results_store (struct sim_member *member) {
  struct replica_results record;
  if (member->replica != NULL && replica_get_results (member->replica,
                                                      &record)) {
    member->results = record;
    member->results_due = member->sim->now + RAFT_SECOND;
  }
}

/* A disk that forgets synced data may take a real record along with the log, so
** after such a fault the record must prove nothing. That holds for all members,
** since the one that has forgotten may lead, and cut the logs of the others. */
struct wal_applied sim_results_applied (const struct sim_member *member) {
  const struct simulation *sim = member->sim;
  for (raft_id id = 1; id <= sim->member_count; id++) {
    const struct sim_member *any = sim->members[id];
    if (any->has_lied || any->is_wiped || any->may_forget) {
      return (struct wal_applied){ 0 };
    }
  }
  return replica_results_applied (&member->results);
}

/* The checks end a run at the first result that really differs. So a member
** that gets this far raises a false alarm, or has lost a part of its state. */
void sim_results_on_changed (void *owner,
                             const struct replica_results_news *news) {
  struct sim_member *member = owner;
  sim_results_store (member);
  if (news->event == RESULTS_REPLAY_DIFFERS
      && member->sim->options.checks > 0) {
    sim_violate (member->sim, "result_hash",
                 "member %llu replays the entries %llu to %llu differently",
                 (unsigned long long)member->id,
                 (unsigned long long)news->first,
                 (unsigned long long)news->last);
  }
}
