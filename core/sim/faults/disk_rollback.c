/* SPDX-License-Identifier: MIT
**
** disk_rollback.c - members that restart with an older copy of their disk.
**
** Such a member must notice the rollback and stop, if a running, connected
** member knows of a log batch that the copy lacks. To check that without
** trusting the replicas, this file tracks what each member knows. Whenever a
** member handles a message, this file records the number of the last batch that
** the sender had synced.
**
** The receiver needs time to store that number on its disk. So the check
** expects it to remember the number after a restart only if the message arrived
** at least NOTED_AFTER before its process ended, and its disk was neither slow
** nor full. */

#include "sim/faults/disk_rollback.h"

#include "sim/check/check.h"
#include "sim/faults/loss_limit.h"
#include "sim/faults/nemesis.h"
#include "sim/net/net.h"
#include "sim/schedule/action.h"

#define NOTED_AFTER (2 * RAFT_SECOND)
/* A restarted member waits only a limited time for the greetings that reveal a
** rollback. So a rollback is injected only if slow links add at most this much
** to a round trip. If the election timeout is fixed instead of adaptive, slow
** links must add nothing, and random delays must fit into that timeout. */
#define ROUND_TRIP_MAX (400 * RAFT_MILLISECOND)

/* ---- tracking what peers know of each member's writes ------------------- */

static void note (struct sim_known *known, uint64_t batch, raft_time now) {
  if (batch > known->batch) {
    if (now >= known->since + NOTED_AFTER) {
      known->durable = known->batch;
    }
    known->batch = batch;
    known->since = now;
  }
}

void sim_disk_rollback_on_message (struct simulation *sim,
                                   struct sim_member *member,
                                   const struct sim_event *event) {
  const struct sim_member *from = sim->members[event->source];
  struct sim_known *known = &member->known[event->source];
  if (!sim_storage_keeps_older (sim)) {
    return;
  }
  if (member->is_rolled_back) {
    sim_violate (sim, "set_back", "member %llu takes part, although others "
                 "know more of its log than it has",
                 (unsigned long long)member->id);
  } else if (event->start != 0 && known->start != 0
             && event->start != known->start) {
    sim_violate (sim, "set_back", "member %llu accepts a message of an "
                 "earlier process of member %llu",
                 (unsigned long long)member->id,
                 (unsigned long long)from->id);
  }
  note (known, event->batch, sim->now);
}

void sim_disk_rollback_on_end (struct sim_member *member) {
  for (raft_id id = 1; id <= SIM_MEMBERS_MAX; id++) {
    struct sim_known *known = &member->known[id];
    if ((member->sim->nemesis->late_disks >> member->id & 1) != 0) {
      known->batch = 0;
    } else if (member->sim->now < known->since + NOTED_AFTER) {
      known->batch = known->durable;
    }
    known->durable = known->batch;
    known->start = 0;
  }
}

/* ---- replacing a directory with an older copy --------------------------- */

static bool may_stop (const struct sim_member *member) {
  return member->storage.fails_in != 0 || member->machine.dies_in != 0
         || member->arena.fail_at != 0;
}

static bool may_greet_too_late (const struct sim_options *options) {
  uint64_t delay_us = options->delay_max_us;
  if (options->tail > 0) {
    delay_us += options->tail_us;
  }
  if (options->reorder > 0) {
    delay_us += options->reorder_us;
  }
  return options->election_us != 0 && 2 * delay_us >= options->election_us;
}

/* Returns whether member 'id' must detect a rollback of its disk to a copy
** whose log ends with batch number 'batch'. That requires that some member
** knows of a later batch, and that all other members are up and connected. */
static bool is_noticed (const struct simulation *sim, raft_id id,
                        uint64_t batch) {
  raft_time slowest = sim->options.election_us == 0 ? ROUND_TRIP_MAX : 0;
  bool is_known = false;
  for (raft_id other = 1; other <= sim->member_count; other++) {
    const struct sim_member *member = sim->members[other];
    if (other == id) {
      continue;
    }
    if (!sim_member_is_up (member) || member->is_paused || may_stop (member)
        || sim_net_is_blocked (sim->net, id, other)
        || sim_net_is_blocked (sim->net, other, id)
        || sim->net->slow[id][other] + sim->net->slow[other][id] > slowest) {
      return false;
    }
    is_known = is_known || member->known[id].batch > batch;
  }
  return is_known;
}

void sim_disk_rollback_on_open (struct sim_member *member) {
  const struct simulation *sim = member->sim;
  if (member->is_rolled_back
      && (may_greet_too_late (&sim->options)
          || !is_noticed (sim, member->id, member->copy_batch))) {
    member->is_rolled_back = member->is_wiped = false;
    member->may_forget = member->is_damaged = true;
  }
}

bool sim_disk_rollback (struct simulation *sim, struct sim_member *member,
                        uint64_t number) {
  const struct sim_storage *storage = &member->storage;
  struct sim_action action = { .kind = SIM_ACTION_SET_BACK,
                               .target = (uint32_t)member->id,
                               .value = number };
  if (number >= storage->older_count || member->replica == NULL
      /* the member must be able to restart promptly */
      || storage->slow_us != 0 || may_stop (member)
      || may_greet_too_late (&sim->options)
      || !sim_loss_may_damage (sim, member->id)
      || !is_noticed (sim, member->id, storage->older[number].batch)) {
    return false;
  }
  sim_loss_count (sim);
  sim_act_on (sim, SIM_ACTION_CRASH, member->id);
  sim_act (sim, &action);
  sim_act_on (sim, SIM_ACTION_START, member->id);
  return true;
}
