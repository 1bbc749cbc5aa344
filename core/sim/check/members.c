/* SPDX-License-Identifier: MIT
**
** members.c - checks that configuration changes follow Raft's rules.
**
** Diss. 4.1: a leader appends a configuration only after the previous
** configuration is committed. Each change adds or removes at most one voter, or
** else uses joint consensus. The leader must also have committed an entry in
** its own term (Ongaro's correction on the raft-dev list, 2015). Diss. 4.2.2: a
** leader that is not in the new configuration stays leader until that
** configuration is committed.
**
** Once a member's commit index reaches a configuration entry, the member must
** use that configuration or a later one. This holds whether the member learned
** the configuration from entries, from a snapshot or from its own disk. */

#include "raft/membership.h"
#include "sim/check/internal.h"

typedef unsigned long long number;

/* ---- changes by a leader ----------------------------------------------- */

static bool is_step (const struct raft_configuration *from,
                     const struct raft_configuration *to) {
  if (from->outgoing.count > 0) {
    return to->outgoing.count == 0
           && raft_id_set_equals (&from->voters, &to->voters);
  }
  return to->outgoing.count > 0
           ? raft_id_set_equals (&from->voters, &to->outgoing)
           : raft_id_set_difference (&from->voters, &to->voters) <= 1;
}

static void check_change (struct simulation *sim,
                          const struct sim_member *member,
                          const struct raft_status *status) {
  const struct check_member *own = &sim->checks->members[member->id];
  const char *why = NULL;
  if (sim->options.checks == SIM_CHECKS_HARM) {
    return;
  }
  if (!is_step (&own->configuration, status->configuration)) {
    why = "changes more than one voter at once";
  } else if (own->configuration_index > status->commit) {
    why = "does not wait for the commit of the last change";
  } else if (own->log[status->commit].term != status->term) {
    why = "has not committed anything in its term";
  }
  if (why != NULL) {
    sim_violate (sim, "changes",
                 "leader %llu of term %llu %s: configurations %llu and %llu, "
                 "commit index %llu",
                 (number)member->id, (number)status->term, why,
                 (number)own->configuration_index,
                 (number)status->configuration_index,
                 (number)status->commit);
  }
}

static void check_left (struct simulation *sim, struct check_member *own,
                        const struct raft_status *status) {
  if (own->has_left_leadership
      && status->configuration_index > status->commit) {
    sim_violate (sim, "changes",
                 "a removed leader steps down before configuration %llu is "
                 "committed",
                 (number)status->configuration_index);
  }
  own->has_left_leadership = false;
}

/* ---- configurations of all members ------------------------------------- */

static bool is_equal (const struct raft_configuration *one,
                      const struct raft_configuration *other) {
  return raft_id_set_equals (&one->voters, &other->voters)
         && raft_id_set_equals (&one->outgoing, &other->outgoing)
         && raft_id_set_equals (&one->learners, &other->learners);
}

/* Returns the newest committed configuration at or before log index 'index', or
** NULL if the checker has seen none. */
static const struct check_configuration *committed_at (
  const struct sim_checks *checks, raft_index index) {
  for (size_t i = checks->configuration_count; i > 0; i--) {
    if (checks->configurations[i - 1].index <= index) {
      return &checks->configurations[i - 1];
    }
  }
  return NULL;
}

static void add_committed (struct sim_checks *checks,
                           const struct raft_status *status) {
  struct check_configuration *added;
  if (checks->configuration_count > 0
      && checks->configurations[checks->configuration_count - 1].index
           >= status->configuration_index) {
    return;
  }
  checks->configurations
    = sim_check_grow (checks->configurations,
                      &checks->configuration_capacity,
                      checks->configuration_count + 1, sizeof *added);
  added = &checks->configurations[checks->configuration_count++];
  added->index = status->configuration_index;
  added->value = *status->configuration;
}

static void check_known (struct simulation *sim,
                         const struct sim_member *member,
                         const struct raft_status *status) {
  const struct check_configuration *known
    = committed_at (sim->checks, status->commit);
  if (known == NULL || known->index < status->configuration_index) {
    return;
  }
  if (known->index > status->configuration_index
      || !is_equal (&known->value, status->configuration)) {
    sim_violate (sim, "configuration",
                 "member %llu has configuration %llu at commit index %llu, "
                 "but configuration %llu was committed",
                 (number)member->id, (number)status->configuration_index,
                 (number)status->commit, (number)known->index);
  }
}

void sim_check_members (struct simulation *sim, struct sim_member *member,
                        const struct raft_status *status) {
  struct check_member *own = &sim->checks->members[member->id];
  check_left (sim, own, status);
  if (status->configuration_index == own->configuration_index
      && status->commit == own->commit) {
    return;
  }
  if (status->role == RAFT_LEADER && own->role == RAFT_LEADER
      && status->term == own->term
      && status->configuration_index > own->configuration_index) {
    check_change (sim, member, status);
  }
  if (status->configuration_index <= status->commit) {
    add_committed (sim->checks, status);
  }
  check_known (sim, member, status);
  own->configuration_index = status->configuration_index;
}
