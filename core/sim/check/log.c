/* SPDX-License-Identifier: MIT
**
** log.c - checks log matching, commits and leader completeness.
**
** The checks keep a copy of each member's log, a list of the different entries
** that have appeared at each index ('variants'), and the committed entries with
** their terms. */

#include "base/checksum.h"
#include "raft/membership.h"
#include "sim/check/internal.h"
#include "sim/check/versions.h"

typedef unsigned long long number;

/* ---- log matching ------------------------------------------------------ */

static struct check_entry read_entry (const struct sim_member *member,
                                      raft_index index) {
  struct check_entry entry = { 0, 0 };
  struct raft_slice bytes = replica_entry (member->replica, index);
  int status
    = raft_term_of (replica_raft (member->replica), index, &entry.term);
  raft_assert (status == RAFT_OK);
  if (bytes.size > 0) {
    entry.sum = raft_checksum (bytes.data, bytes.size, 0) | 1;
  }
  return entry;
}

static struct check_variant *variant_of (struct sim_checks *checks,
                                         raft_index index, raft_term term) {
  uint32_t at;
  checks->heads = sim_check_grow (checks->heads, &checks->head_capacity,
                                  index + 1, sizeof *checks->heads);
  for (at = checks->heads[index]; at != 0; at = checks->variants[at].next) {
    if (checks->variants[at].term == term) {
      return &checks->variants[at];
    }
  }
  return NULL;
}

static struct check_log_ticks ticks_at (struct sim_checks *checks,
                                        raft_index index, raft_term term) {
  const struct check_variant *variant = variant_of (checks, index, term);
  return variant != NULL ? variant->ticks : (struct check_log_ticks){ 0, 0 };
}

raft_index sim_check_last_but_ticks (struct simulation *sim, raft_id id) {
  const struct raft *raft = replica_raft (sim->members[id]->replica);
  raft_index last = raft_get_indexes (raft).last;
  raft_term term = 0;
  (void)raft_term_of (raft, last, &term);
  return last - ticks_at (sim->checks, last, term).run;
}

static void add_variant (struct sim_checks *checks, raft_index index,
                         struct check_entry entry, raft_term previous,
                         struct check_log_ticks ticks) {
  struct check_variant *variant;
  checks->variant_count++;
  checks->variants
    = sim_check_grow (checks->variants, &checks->variant_capacity,
                      (size_t)checks->variant_count + 1,
                      sizeof *checks->variants);
  variant = &checks->variants[checks->variant_count];
  variant->term = entry.term;
  variant->previous = previous;
  variant->sum = entry.sum;
  variant->ticks = ticks;
  variant->next = checks->heads[index];
  checks->heads[index] = checks->variant_count;
}

/* Checks that no entry is written in stored format 2 before all members have
** agreed to use that format, which the log's first AGREED entry records. */
static void check_format (struct simulation *sim,
                          const struct sim_member *member, raft_index index) {
  struct raft_slice bytes = replica_entry (member->replica, index);
  struct replica_status status;
  struct wire_entry entry;
  if ((sim->checks->agreed & WIRE_FEATURE_FORMAT_2) != 0
      || wire_entry_decode (bytes.data, bytes.size, &entry) != RAFT_OK
      || !entry.is_compact) {
    return;
  }
  replica_get_status (member->replica, &status);
  if ((status.features_agreed & WIRE_FEATURE_FORMAT_2) == 0) {
    sim_violate (sim, "format_agreed", "member %llu writes entry %llu in "
                 "format 2 before the members have agreed on it",
                 (number)member->id, (number)index);
  }
}

/* Checks that all entries with this index and term, in any log, have equal
** bytes. The entry just before each of them must have the term 'previous'. Log
** Matching follows from that by induction. */
static void check_matching (struct simulation *sim,
                            const struct sim_member *member,
                            raft_index index, struct check_entry entry,
                            raft_term previous) {
  struct check_variant *known
    = variant_of (sim->checks, index, entry.term);
  if (known == NULL) {
    struct check_log_ticks ticks = ticks_at (sim->checks, index - 1, previous);
    check_format (sim, member, index);
    sim_check_tick_entry (sim, member, index, &ticks);
    add_variant (sim->checks, index, entry, previous, ticks);
    sim_check_version_entry (sim, member, index);
    return;
  }
  if (known->sum == 0) {
    known->sum = entry.sum;
  }
  if ((entry.sum != 0 && known->sum != entry.sum)
      || known->previous != previous) {
    sim_violate (sim, "log_matching",
                 "member %llu has a different entry %llu of term %llu",
                 (number)member->id, (number)index, (number)entry.term);
  }
}

static void check_rewritten (struct simulation *sim,
                             const struct sim_member *member,
                             const struct check_member *own,
                             const struct raft_status *status,
                             raft_index index) {
  if (index <= own->commit) {
    sim_violate (sim, "committed_immutable",
                 "member %llu changes its committed entry %llu",
                 (number)member->id, (number)index);
  } else if (own->role == RAFT_LEADER && status->role == RAFT_LEADER
             && own->term == status->term) {
    sim_violate (sim, "leader_append_only",
                 "leader %llu changes its entry %llu", (number)member->id,
                 (number)index);
  }
}

/* Overwrites the checker's copy of the log up to 'base' with the committed
** entries, because a snapshot has replaced that part of the log. */
static void take_committed (struct simulation *sim, struct check_member *own,
                            raft_index base) {
  const struct sim_checks *checks = sim->checks;
  for (raft_index index = 1; index <= base; index++) {
    if (own->log[index].term != checks->committed[index].term) {
      own->log[index].term = checks->committed[index].term;
      own->log[index].sum = 0;
    }
  }
  own->last = own->last < base ? base : own->last;
  own->commit = base;
  own->dirty = 1;
}

/* Checks that the member's snapshot covers only committed entries. A member
** whose snapshot files are damaged waits for a new snapshot, and may report 0
** as the term of the last covered entry; the check accepts that. */
void sim_check_base (struct simulation *sim, struct sim_member *member,
                     const struct raft_status *status) {
  struct sim_checks *checks = sim->checks;
  struct check_member *own = &checks->members[member->id];
  bool awaits = status->awaits_snapshot;
  bool is_restored = own->awaits && !awaits;
  raft_term term = 0;
  own->awaits = awaits;
  if (status->base == own->base && !is_restored) {
    return;
  }
  (void)raft_term_of (replica_raft (member->replica), status->base, &term);
  if (status->base > checks->committed_index
      || (checks->committed[status->base].term != term
          && !(awaits && term == 0))) {
    sim_violate (sim, "snapshot_committed",
                 "the log of member %llu begins after entry %llu of term "
                 "%llu, which was not committed", (number)member->id,
                 (number)status->base, (number)term);
    return;
  }
  own->log = sim_check_grow (own->log, &own->log_capacity, status->base + 1,
                             sizeof *own->log);
  if (own->commit < status->base) {
    take_committed (sim, own, status->base);
    is_restored = !awaits;
  }
  if (is_restored) {
    sim_check_restored (sim, member, status->base);
  }
  own->base = status->base;
}

void sim_check_log (struct simulation *sim, struct sim_member *member,
                    const struct raft_status *status) {
  struct check_member *own = &sim->checks->members[member->id];
  raft_index index = own->dirty;
  if (own->last != status->last) {
    raft_index lower = own->last < status->last ? own->last : status->last;
    index = lower + 1 < index ? lower + 1 : index;
  }
  own->dirty = RAFT_INDEX_MAX;
  if (index <= status->base) {
    index = status->base + 1;
  }
  if (status->last < own->last) {
    check_rewritten (sim, member, own, status, status->last + 1);
  }
  for (; index <= status->last && !simulation_has_ended (sim); index++) {
    struct check_entry entry = read_entry (member, index);
    raft_term previous = index == 1 ? 0 : own->log[index - 1].term;
    own->log = sim_check_grow (own->log, &own->log_capacity, index + 1,
                               sizeof *own->log);
    if (index <= own->last && own->log[index].term != entry.term) {
      check_rewritten (sim, member, own, status, index);
    }
    check_matching (sim, member, index, entry, previous);
    own->log[index] = entry;
  }
  own->last = status->last;
}

/* ---- commits ----------------------------------------------------------- */

static bool has_durable (const struct sim_checks *checks, raft_id id,
                         raft_index index, raft_term term,
                         const struct sim_member *self,
                         const struct raft_status *status) {
  const struct check_member *own = &checks->members[id];
  raft_index stable = id == self->id ? status->stable : own->stable;
  /* A leader cannot know that a lying disk has lost what it acknowledged. */
  return index <= own->promised
         || (index <= stable && index <= own->last
             && own->log[index].term == term);
}

static bool is_on_quorum (const struct simulation *sim,
                          const struct raft_id_set *set, raft_index index,
                          raft_term term, const struct sim_member *self,
                          const struct raft_status *status) {
  uint32_t count = 0;
  for (uint32_t i = 0; i < set->count; i++) {
    count
      += has_durable (sim->checks, set->ids[i], index, term, self, status);
  }
  return set->count == 0 || count > set->count / 2;
}

static bool is_on_quorums (const struct simulation *sim,
                           const struct raft_configuration *value,
                           raft_term term, const struct sim_member *self,
                           const struct raft_status *status) {
  return is_on_quorum (sim, &value->voters, status->commit, term, self,
                       status)
         && is_on_quorum (sim, &value->outgoing, status->commit, term,
                          self, status);
}

/* Checks that a newly committed entry is durable on a majority. The member may
** commit the entry and begin the next configuration change while it handles a
** single event. So the check also accepts a majority of the configuration that
** the member had before that event. */
static void check_first_commit (struct simulation *sim,
                                const struct sim_member *member,
                                const struct raft_status *status,
                                raft_term term) {
  const struct check_member *own = &sim->checks->members[member->id];
  if (!is_on_quorums (sim, status->configuration, term, member, status)
      && !is_on_quorums (sim, &own->configuration, term, member, status)) {
    sim_violate (sim, "committed_on_quorum",
                 "member %llu commits entry %llu of term %llu, which is not "
                 "durable on a majority",
                 (number)member->id, (number)status->commit, (number)term);
  }
}

/* Checks that a member that stopped because it was removed appears in no later
** committed configuration. Member ids are never reused. */
static void check_removed (struct simulation *sim,
                           const struct raft_status *status) {
  for (raft_id id = 1; id <= sim->member_count; id++) {
    if (sim->members[id]->has_left
        && status->configuration_index <= status->commit
        && raft_configuration_has (status->configuration, id)) {
      sim_violate (sim, "removed",
                   "member %llu stopped as removed, but configuration %llu "
                   "has it", (number)id, (number)status->configuration_index);
    }
  }
}

void sim_check_commit (struct simulation *sim, struct sim_member *member,
                       const struct raft_status *status) {
  struct sim_checks *checks = sim->checks;
  struct check_member *own = &checks->members[member->id];
  raft_index index;
  if (status->commit == own->commit || simulation_has_ended (sim)) {
    return;
  }
  checks->committed
    = sim_check_grow (checks->committed, &checks->committed_capacity,
                      status->commit + 1, sizeof *checks->committed);
  for (index = own->commit + 1; index <= status->commit; index++) {
    raft_term term = own->log[index].term;
    if (index > checks->committed_index) {
      checks->committed[index].term = term;
      checks->committed[index].by = status->term;
    } else if (checks->committed[index].term != term) {
      sim_violate (sim, "committed_immutable",
                   "member %llu commits entry %llu of term %llu, but it was "
                   "committed with term %llu",
                   (number)member->id, (number)index, (number)term,
                   (number)checks->committed[index].term);
    }
  }
  if (sim->options.checks != SIM_CHECKS_HARM
      && status->role == RAFT_LEADER && own->role == RAFT_LEADER
      && status->term == own->term
      && own->log[status->commit].term != status->term) {
    sim_violate (sim, "own_term",
                 "leader %llu of term %llu commits up to entry %llu of term "
                 "%llu", (number)member->id, (number)status->term,
                 (number)status->commit,
                 (number)own->log[status->commit].term);
  }
  if (status->commit > checks->committed_index) {
    checks->committed_index = status->commit;
    check_removed (sim, status);
    sim->counters.committed = status->commit;
    check_first_commit (sim, member, status,
                        own->log[status->commit].term);
  }
}

/* ---- leaders ----------------------------------------------------------- */

/* Leader Completeness: if an entry was committed in term T, all leaders of
** terms after T must have it. A candidate of a term before T whose votes arrive
** late may rightly become leader without that entry. So only entries committed
** before the new leader's term count, and by Log Matching it is enough to check
** the last of them. */
static void check_completeness (struct simulation *sim,
                                const struct sim_member *member,
                                const struct raft_status *status) {
  const struct sim_checks *checks = sim->checks;
  const struct check_member *own = &checks->members[member->id];
  raft_index index = checks->committed_index;
  while (index > 0 && checks->committed[index].by >= status->term) {
    index--;
  }
  if (index > 0
      && (index > own->last
          || own->log[index].term != checks->committed[index].term)) {
    sim_violate (sim, "leader_completeness",
                 "leader %llu of term %llu does not have entry %llu, "
                 "committed in term %llu",
                 (number)member->id, (number)status->term, (number)index,
                 (number)checks->committed[index].by);
  }
}

static bool is_new_leader (const struct check_member *own,
                           const struct raft_status *status) {
  return own->role != RAFT_LEADER || own->term != status->term;
}

void sim_check_election (struct simulation *sim, struct sim_member *member,
                         const struct raft_status *status) {
  struct sim_checks *checks = sim->checks;
  struct check_leadership *leader;
  if (!is_new_leader (&checks->members[member->id], status)) {
    return;
  }
  leader = sim_check_leadership (checks, status->term);
  if (leader->member != 0
      && (leader->member != member->id || leader->process != member->process)) {
    sim_violate (sim, "election_safety",
                 "members %llu and %llu are both leader of term %llu",
                 (number)leader->member, (number)member->id,
                 (number)status->term);
  }
  leader->member = member->id;
  leader->process = member->process;
  checks->led = status->term > checks->led ? status->term : checks->led;
  for (unsigned id = 1; id <= sim->member_count; id++) {
    sim->counters.rivals += id != member->id && checks->members[id].is_open
                              && checks->members[id].role == RAFT_LEADER;
  }
}

void sim_check_leader (struct simulation *sim, struct sim_member *member,
                       const struct raft_status *status) {
  if (is_new_leader (&sim->checks->members[member->id], status)) {
    if (!raft_configuration_votes (status->configuration, member->id)
        && status->configuration_index <= status->commit) {
      sim_violate (sim, "configuration",
                   "member %llu is leader of term %llu, but not a voter",
                   (number)member->id, (number)status->term);
    }
    check_completeness (sim, member, status);
  }
}
