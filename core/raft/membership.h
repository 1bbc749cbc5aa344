/* SPDX-License-Identifier: MIT
**
** membership.h - sets of members, and the configurations in the log.
**
** A member uses the latest configuration in its log, committed or not (Diss.
** 4.1). If that entry is truncated, the previous configuration applies again.
**
** Invariant: the previous configuration is committed, even if this member does
** not know it yet. A leader starts a change only after the last one was
** committed, so each log has at most one uncommitted configuration. */

#ifndef RAFT_RAFT_MEMBERSHIP_H
#define RAFT_RAFT_MEMBERSHIP_H

#include "raft/quorum.h"
#include "raft/raft.h"

struct raft_membership {
  struct raft_configuration latest;
  raft_index latest_index;
  struct raft_configuration previous;
  raft_index previous_index; /* 0: none */
};

bool raft_id_set_has (const struct raft_id_set *set, raft_id id);
/* Returns whether the set is sorted, without duplicates and without id 0. */
bool raft_id_set_is_valid (const struct raft_id_set *set);
/* Adds an id, unless the set already contains it. */
void raft_id_set_add (struct raft_id_set *set, raft_id id);

/* Returns whether 'id' is a voter, in either half of a joint configuration. */
bool raft_configuration_votes (const struct raft_configuration *value,
                               raft_id id);
uint32_t raft_configuration_priority (const struct raft_configuration *value,
                                      raft_id id);
/* Returns whether 'id' is a voter or a learner. */
bool raft_configuration_has (const struct raft_configuration *value,
                             raft_id id);
/* Writes the ids of all voters, outgoing voters and learners to 'ids', sorted
** and without duplicates. 'ids' must have space for RAFT_MEMBERS_MAX * 3.
** Returns their number. */
uint32_t raft_configuration_members (const struct raft_configuration *value,
                                     raft_id *ids);
/* Returns whether there is a voter, all sets are valid, no learner is a voter,
** and there are at most RAFT_MEMBERS_MAX members. */
bool raft_configuration_is_valid (const struct raft_configuration *value);

void raft_membership_append (struct raft_membership *membership,
                             const struct raft_configuration *value,
                             raft_index index);
/* Called when all entries from 'first' on are removed. If they include the
** latest configuration, the previous one takes its place. */
void raft_membership_truncate (struct raft_membership *membership,
                               raft_index first);

/* Replaces both configurations by 'value', the configuration of an installed
** snapshot. 'index' is the log index of that configuration. */
void raft_membership_restore (struct raft_membership *membership,
                              const struct raft_configuration *value,
                              raft_index index);

/* Returns the number of ids that are in one of the two sets but not in both. */
uint32_t raft_id_set_difference (const struct raft_id_set *one,
                                 const struct raft_id_set *other);
bool raft_id_set_equals (const struct raft_id_set *one,
                         const struct raft_id_set *other);

#endif
