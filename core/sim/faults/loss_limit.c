/* SPDX-License-Identifier: MIT
**
** loss_limit.c - decides whether a fault may destroy a member's data, and
** checks that the member then starts or refuses to start, as the damage
** requires. */

#include "sim/faults/loss_limit.h"

#include <string.h>

#include "base/error.h"
#include "replica/checks.h"
#include "sim/check/check.h"
#include "sim/faults/nemesis.h"
#include "sim/member/member.h"

static const char *limit_of (const struct simulation *sim, raft_id member) {
  const struct sim_member *victim = sim->members[member];
  if (victim->is_wiped || victim->is_damaged || victim->may_forget) {
    return "lost";
  } else if (sim->nemesis->has_changed) {
    return "changed"; /* the damaged members could become a majority */
  }
  return (sim->nemesis->losses + 1) * 2 < sim->options.members ? NULL
                                                               : "quorum";
}

bool sim_loss_may_damage (const struct simulation *sim, raft_id member) {
  return limit_of (sim, member) == NULL;
}

/* A member that can never take part again need not notice anything. */
static bool would_notice (const struct simulation *sim, raft_id id,
                          raft_id member) {
  const struct sim_member *other = sim->members[id];
  return sim_check_has_met (sim, id, member) || other->is_wiped
         || other->must_halt || sim_member_has_halted (other)
         || sim_check_disk_has_met (other, member);
}

const char *sim_loss_obstacle (const struct simulation *sim, raft_id member,
                               raft_id *stranger) {
  const char *limit = limit_of (sim, member);
  for (raft_id id = 1; limit == NULL && id <= sim->options.members; id++) {
    if (id != member && !would_notice (sim, id, member)) {
      *stranger = id;
      return "unmet";
    }
  }
  return limit;
}

bool sim_loss_may_wipe (const struct simulation *sim, raft_id member) {
  raft_id stranger;
  return sim_loss_obstacle (sim, member, &stranger) == NULL;
}

void sim_loss_on_lie (struct sim_member *member) {
  struct simulation *sim = member->sim;
  member->has_lied = true;
  if (!simulation_runs_program (sim)) {
    if (!member->may_forget && !member->is_wiped && !member->is_damaged) {
      sim_loss_count (sim);
    }
    member->may_forget = true;
  }
}

bool sim_loss_lacks_quorum (const struct simulation *sim) {
  uint64_t lost = 0;
  bool may_forget = false;
  for (raft_id id = 1; id <= sim->options.members; id++) {
    const struct sim_member *member = sim->members[id];
    may_forget |= member->may_forget;
    lost += member->is_wiped || member->has_forgotten
            || sim_member_has_halted (member);
  }
  return may_forget && lost * 2 >= sim->options.members;
}

void sim_loss_count (struct simulation *sim) {
  sim->nemesis->losses++;
}

/* A log that retains no entries can be empty. Only the snapshot then has the
** term of the last entry, without which the member cannot vote. */
static bool has_empty_log (const struct sim_member *member) {
  return member->sim->options.limits.retained_entries == 0
         && replica_found_empty_log (member->replica);
}

void sim_loss_check_start (struct simulation *sim,
                           const struct sim_member *member, int status) {
  bool must_start = member->must_start && !has_empty_log (member);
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
