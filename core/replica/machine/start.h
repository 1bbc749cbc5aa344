/* SPDX-License-Identifier: MIT
**
** start.h - decides whether a cluster is new, and which code becomes its
** version 1. upgrade/first.c acts on these decisions.
**
** Rule: a cluster is new until it applies a command or a tick. Snapshots,
**       restarts, sessions and queries do not change that.
** Rule: if a cluster is still new at version 1, every member begins with the
**       state that this version creates. */

#ifndef RAFT_REPLICA_MACHINE_START_H
#define RAFT_REPLICA_MACHINE_START_H

#include "wire/rpc.h"

struct replica;

/* A row of the table in start.c. */
struct start_rule {
  /* Version 1 needs only a majority of the voters to run the leader's code,
  ** instead of all members. The others take the code from the log. */
  bool is_majority_enough;
  /* The leader delays commands, so that version 1 can precede them. */
  bool holds_commands;
  /* The semantics that a member is assumed to support until it is heard, along
  ** with stored format 2. 0: nothing is assumed. */
  uint64_t unheard_semantics;
};

struct start_choice {
  struct wire_view code;
  uint64_t semantics;
  /* The choice could be newer once the unheard members are heard. */
  bool may_improve;
};

/* Returns whether the cluster is new at this member's applied index. */
bool replica_is_new (const struct replica *replica);
/* Returns whether it is also known to be new at the end of the log. */
bool replica_is_log_new (const struct replica *replica);
const struct start_rule *replica_start_rule (const struct replica *replica);
/* Returns whether this is a new cluster without a version, which can get
** format 2 and version 1 while members are absent. */
bool replica_starts_by_majority (const struct replica *replica);
/* Returns the code that this member would now propose as version 1. */
struct start_choice replica_start_choice (const struct replica *replica);

#endif
