/* SPDX-License-Identifier: MIT
**
** partial_heal.c - selects a minority of members that stay faulty ("unhealed")
** after the fault phase, and applies their fault. */

#include "sim/faults/partial_heal.h"

#include "sim/check/check.h"
#include "sim/member/member.h"

/* This number is hashed into the random numbers of this file. nemesis.c uses 0
** instead, so the two files get independent sequences. */
#define SCOPE_PARTIAL_HEAL 1
#define REDRAWS 4
#define FLAP_ONE_IN 8
/* A flapping member is disconnected and reconnected repeatedly. This is the
** mean time between two such changes: run.c calls sim_partial_heal_step every
** 50 ms, and one call in 8 toggles the member's links. */
#define FLAP_MEAN_US (400 * RAFT_MILLISECOND)
/* The longest check-quorum timeout with which members flap: its default. */
#define FLAP_QUORUM_MAX_US (500 * RAFT_MILLISECOND)

static uint64_t draw (struct simulation *sim, uint64_t bound) {
  struct sim_subject subject
    = sim_subject_of (SIM_SUBJECT_RUN, SCOPE_PARTIAL_HEAL,
                      ++sim->partial_heal.draws);
  return sim_decisions_bits (&sim->decisions, SIM_DECISION_FAULT, subject)
         % bound;
}

const char *sim_heal_name (enum sim_heal heal) {
  static const char *const names[] = {
#define X(symbol, word, meaning) word,
    SIM_HEALS (X)
#undef X
  };
  raft_assert (heal < SIM_HEAL_COUNT);
  return names[heal];
}

bool sim_is_unhealed (const struct simulation *sim, raft_id member) {
  return (sim->partial_heal.members >> member & 1) != 0;
}

bool sim_unhealed_may_lead (const struct simulation *sim) {
  return sim->partial_heal.heal == SIM_HEAL_BRIDGED
         || sim->partial_heal.heal == SIM_HEAL_RINGED;
}

/* Returns whether the member can be part of the healed majority. A wiped or
** damaged member cannot, because it may be unable to take part again. */
static bool is_sound (const struct sim_member *member) {
  return !member->is_wiped && !member->is_damaged;
}

static uint32_t voters_of (const struct raft_configuration *value) {
  uint32_t voters = 0;
  for (uint32_t i = 0; i < value->voters.count; i++) {
    voters |= 1u << value->voters.ids[i];
  }
  return voters;
}

static bool has_requested_change (const struct sim_member *member) {
  struct replica_status status;
  if (!sim_member_is_up (member)) {
    return false;
  }
  replica_get_status (member->replica, &status);
  return status.ordered;
}

/* Returns the voters as a set in which bit i is member i. Returns 0 if the
** members' logs disagree about the voters, or if a configuration change is
** requested or in progress. */
static uint32_t settled_voters (const struct simulation *sim) {
  uint32_t voters = 0;
  for (raft_id id = 1; id <= sim->member_count; id++) {
    const struct check_member *own = &sim->checks->members[id];
    if (sim->members[id]->has_left || own->configuration.voters.count == 0
        || (voters != 0 && (voters >> id & 1) == 0)) {
      continue; /* this member was removed or has not been added yet */
    }
    if (own->configuration.outgoing.count > 0
        || has_requested_change (sim->members[id])
        || (voters != 0 && voters != voters_of (&own->configuration))) {
      return 0;
    }
    voters = voters_of (&own->configuration);
  }
  return voters;
}

/* Returns the voters that stay faulty, as a bit set. The function picks
** undamaged voters at random until they form a majority of all voters. Those
** are healed, and all other voters stay faulty. */
static uint32_t draw_members (struct simulation *sim) {
  uint32_t unhealed = sim->partial_heal.voters;
  unsigned missing = 0;
  unsigned sound = 0;
  for (unsigned id = 1; id <= sim->member_count; id++) {
    bool votes = (unhealed >> id & 1) != 0;
    missing += votes;
    sound += votes && is_sound (sim->members[id]);
  }
  missing = missing / 2 + 1;
  for (unsigned id = 1; id <= sim->member_count; id++) {
    if ((sim->partial_heal.voters >> id & 1) != 0
        && is_sound (sim->members[id])) {
      if (draw (sim, sound) < missing) {
        unhealed &= ~(1u << id);
        missing--;
      }
      sound--;
    }
  }
  return unhealed;
}

/* Like draw_members, but heals a server, and usually not the leader. */
static uint32_t draw_unfit_members (struct simulation *sim) {
  const struct sim_member *leader = simulation_leader (sim);
  uint64_t servers = sim->partial_heal.voters & ~sim->options.witnesses;
  uint32_t unhealed = draw_members (sim);
  for (unsigned i = 0; i < REDRAWS && leader != NULL; i++) {
    if ((unhealed >> leader->id & 1) == 0) {
      unhealed = draw_members (sim);
    }
  }
  return (servers & ~unhealed) != 0 ? unhealed : 0;
}

/* ---- links ------------------------------------------------------------- */

static void set_blocked (struct simulation *sim, raft_id from, raft_id to,
                         bool is_blocked) {
  if (is_blocked) {
    sim_net_block (sim->net, from, to);
  } else {
    sim_net_unblock (sim->net, from, to);
  }
}

/* Blocks or unblocks the links between 'one' and all members with an id of at
** least 'first'. Id 0 stands for all clients. */
static void isolate (struct simulation *sim, raft_id one, raft_id first,
                     bool is_blocked) {
  for (raft_id other = first; other <= sim->member_count; other++) {
    if (other != one) {
      set_blocked (sim, one, other, is_blocked);
      set_blocked (sim, other, one, is_blocked);
    }
  }
}

static void block_one_way (struct simulation *sim, raft_id one,
                           bool keeps_incoming) {
  for (raft_id other = 1; other <= sim->member_count; other++) {
    if (other != one) {
      set_blocked (sim, keeps_incoming ? one : other,
                   keeps_incoming ? other : one, true);
    }
  }
}

static void isolate_but_one (struct simulation *sim, raft_id one) {
  raft_id bridge;
  isolate (sim, one, 1, true);
  do {
    bridge = 1 + draw (sim, sim->member_count);
  } while (sim_is_unhealed (sim, bridge)
           || (sim->partial_heal.voters >> bridge & 1) == 0);
  set_blocked (sim, one, bridge, false);
  set_blocked (sim, bridge, one, false);
}

static void isolate_but_neighbours (struct simulation *sim, raft_id one) {
  raft_id count = sim->member_count;
  for (raft_id other = 1; other <= count; other++) {
    raft_id apart = other > one ? other - one : one - other;
    if (apart > 1 && apart != count - 1) {
      set_blocked (sim, one, other, true);
      set_blocked (sim, other, one, true);
    }
  }
}

/* ---- beginning and continuing ------------------------------------------ */

/* A hung machine also never finishes restoring a snapshot. */
static void make_unfit (struct simulation *sim, struct sim_member *member) {
  struct sim_disk *disk = member->storage.disk;
  if (draw (sim, 2) == 0) {
    sim_disk_set_capacity (disk, sim_disk_used (disk) + 1);
  }
  member->machine.is_stalled = draw (sim, 2) == 0;
  for (raft_id other = 1; other <= sim->member_count; other++) {
    if (other != member->id
        && draw (sim, sim_is_unhealed (sim, other) ? 8 : 2) == 0) {
      uint64_t way = draw (sim, 4);
      set_blocked (sim, member->id, other, way != 0);
      set_blocked (sim, other, member->id, way != 1);
    }
  }
}

static void apply_fault (struct simulation *sim, raft_id id) {
  switch (sim->partial_heal.heal) {
    case SIM_HEAL_DEAD:
      sim_member_crash (sim->members[id]);
      break;
    case SIM_HEAL_PAUSED:
      sim_member_pause (sim->members[id]);
      break;
    case SIM_HEAL_SILENT:
      isolate (sim, id, 0, true);
      break;
    case SIM_HEAL_DEAF:
      block_one_way (sim, id, false);
      break;
    case SIM_HEAL_MUTE:
      block_one_way (sim, id, true);
      break;
    case SIM_HEAL_BRIDGED:
      isolate_but_one (sim, id);
      break;
    case SIM_HEAL_RINGED:
      isolate_but_neighbours (sim, id);
      break;
    case SIM_HEAL_UNFIT:
      make_unfit (sim, sim->members[id]);
      break;
    default: /* sim_partial_heal_step starts the flapping */
      break;
  }
}

/* Returns whether a member runs on an older copy of its disk. Such a member
** must stop, but it learns of the rollback only from the greetings of the other
** members (disk_rollback.c). So the caller must cut no link while that member
** runs. */
static bool has_unnoticed_rollback (const struct simulation *sim) {
  for (unsigned id = 1; id <= sim->member_count; id++) {
    if (sim->members[id]->is_rolled_back && sim->members[id]->replica != NULL) {
      return true;
    }
  }
  return false;
}

void sim_partial_heal_begin (struct simulation *sim) {
  struct sim_partial_heal *state = &sim->partial_heal;
  state->heal = (enum sim_heal)sim->options.heal;
  if (state->heal == SIM_HEAL_SOME) {
    state->heal = draw (sim, 2) == 0
                    ? SIM_HEAL_ALL
                    : (enum sim_heal)(1 + draw (sim, SIM_HEAL_SOME - 1));
  }
  /* A flapping member is disconnected and reconnected repeatedly. If that
  ** member is the leader, and its disconnections are on average shorter than
  ** the check-quorum timeout, it may remain leader while serving clients only
  ** slowly. So if that timeout is well above the mean disconnection, the
  ** unhealed members do not flap, but are cut off permanently. */
  if (state->heal == SIM_HEAL_FLAPPING
      && sim->options.check_quorum_us > FLAP_QUORUM_MAX_US) {
    state->heal = SIM_HEAL_SILENT;
  }
  state->voters = settled_voters (sim);
  if (state->heal == SIM_HEAL_ALL || state->voters == 0
      || has_unnoticed_rollback (sim)) {
    state->heal = SIM_HEAL_ALL;
    return;
  }
  state->members = state->heal == SIM_HEAL_UNFIT ? draw_unfit_members (sim)
                                                 : draw_members (sim);
  state->cut_off = 0;
  sim->counters.partial_heals += state->members != 0;
  for (unsigned id = 1; id <= sim->member_count; id++) {
    if (sim_is_unhealed (sim, id)) {
      apply_fault (sim, id);
    }
  }
}

void sim_partial_heal_step (struct simulation *sim) {
  struct sim_partial_heal *state = &sim->partial_heal;
  if (state->heal != SIM_HEAL_FLAPPING) {
    return;
  }
  for (unsigned id = 1; id <= sim->member_count; id++) {
    if (sim_is_unhealed (sim, id) && draw (sim, FLAP_ONE_IN) == 0) {
      state->cut_off ^= 1u << id;
      isolate (sim, id, 0, (state->cut_off >> id & 1) != 0);
    }
  }
}
