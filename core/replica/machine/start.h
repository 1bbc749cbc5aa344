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

#include "replica/machine/versions.h"

struct replica;

/* Returns whether the cluster is new at this member's applied index. */
bool replica_is_new (const struct replica *replica);
/* Returns whether the whole log is known to have neither a command nor a
** version. Such a cluster gets all features of this release, even while members
** are absent. */
bool replica_is_first_start (const struct replica *replica);
/* Returns whether the cluster is new and has no version at the applied index,
** so that its state will be the one that the offer creates. */
bool replica_awaits_offer (const struct replica *replica);
/* Returns the code that this member would now propose as version 1. */
struct machine_offer replica_start_choice (const struct replica *replica);

#endif
