/* SPDX-License-Identifier: MIT
**
** loss_limit.c - decides whether a fault may destroy a member's data, and
** checks that the member then starts or refuses to start, as the damage
** requires. */

#include "sim/faults/loss_limit.h"

#include <string.h>

#include "base/error.h"
#include "sim/check/check.h"
#include "sim/faults/nemesis.h"
#include "sim/member/member.h"

bool sim_loss_may_damage (const struct simulation *sim, raft_id member) {
  const struct sim_member *victim = sim->members[member];
  return !victim->is_wiped && !victim->is_damaged
         /* if the voters change, the damaged members could become a majority */
         && !sim->nemesis->has_changed
         && (sim->nemesis->losses + 1) * 2 < sim->options.members;
}

bool sim_loss_may_wipe (const struct simulation *sim, raft_id member) {
  for (raft_id id = 1; id <= sim->options.members; id++) {
    if (id != member && !sim_check_has_met (sim, id, member)) {
      return false;
    }
  }
  return sim_loss_may_damage (sim, member);
}

void sim_loss_count (struct simulation *sim) {
  sim->nemesis->losses++;
}

/* A log that retains no entries can be empty. Only the snapshot then has the
** term of the last entry, without which the member cannot vote. */
static bool reports_empty_log (const struct sim_member *member) {
  return member->sim->options.limits.retained_entries == 0
         && strstr (member->stop_detail.text, "whole: term, vote)") != NULL;
}

void sim_loss_check_start (struct simulation *sim,
                           const struct sim_member *member, int status) {
  bool must_start = member->must_start && !reports_empty_log (member);
  if (status == RAFT_ECORRUPT && (!member->is_damaged || must_start)) {
    sim_violate (sim, "must_start", "member %llu has lost nothing%s, but "
                 "does not start: %s", (unsigned long long)member->id,
                 member->is_damaged ? " except a snapshot" : "",
                 member->stop_detail.text);
  } else if (status == RAFT_OK && member->must_halt) {
    sim_violate (sim, "must_halt", "member %llu starts although its file %s "
                 "is damaged", (unsigned long long)member->id,
                 member->damaged_file);
  } else if (status == RAFT_ECORRUPT && member->must_halt
             && strstr (member->stop_detail.text, member->damaged_file)
                  == NULL) {
    sim_violate (sim, "must_halt", "member %llu does not report that its "
                 "file %s is damaged: %s", (unsigned long long)member->id,
                 member->damaged_file, member->stop_detail.text);
  }
}
