/* SPDX-License-Identifier: MIT
**
** activity.c - the table of what excludes what on a member's state machine.
**
** Commands, queries, snapshots and upgrades all use one machine, and some must
** not overlap. Instead of each part testing what the others do, a part names
** its "activity" (activity.h), and this table says what that has to wait for.
**
** The machine performs requests in the order of their submission
** (port/machine.h). So an activity has to wait only if it would otherwise see
** the wrong state. A query may follow a batch at once, for example, while a
** snapshot needs the sessions and the machine at the same index. */

#include "replica/common/activity.h"

#include "replica/internal.h"

#define A(name) ((uint32_t)1 << ACTIVITY_##name)

_Static_assert (ACTIVITY_COUNT <= 32, "one bit for each activity");

#define NO_STATE (A (UNLOADED) | A (RELOAD) | A (SPOILED))
#define CHANGING_CODE (A (CONVERT) | A (RELOAD) | A (SPOILED))
#define HOLD_PROPOSALS (A (FIRST) | A (DECIDE))

/* What must have ended before an activity begins. An activity without a row
** waits for nothing. */
static const uint32_t waits_for[ACTIVITY_COUNT] = {
  /* An entry also waits for the code that must apply it: upgrade/ decides that
  ** from the entry itself (replica_upgrade_admits). */
  [ACTIVITY_APPLY] = A (APPLY) | A (FREEZE) | NO_STATE | A (CONVERT),
  /* A conversion occupies the machine's thread, so queries stay queued. */
  [ACTIVITY_QUERY]
    = NO_STATE | A (AHEAD) | A (RESTORE) | A (CONVERT) | A (REPLACED)
      | A (REST),
  /* Commands could not be applied, or the code is about to change. */
  [ACTIVITY_TICK] = HOLD_PROPOSALS | NO_STATE | A (AHEAD) | A (AWAIT)
                    | A (INSTALL) | A (CONVERTED) | A (WITNESS),
  [ACTIVITY_FREEZE] = A (APPLY) | NO_STATE | A (AHEAD) | A (AWAIT)
                      | A (INSTALL) | A (CONVERTED),
  /* RESTORE has no row. receive.c waits until the machine has done all that
  ** changes its state, and earlier queries simply run first. */
  [ACTIVITY_RELOAD]
    = A (APPLY) | A (SAVE) | A (AWAIT) | A (INSTALL) | A (RELOAD)
      | A (SPOILED),
  [ACTIVITY_CONVERT] = A (APPLY) | A (SAVE) | A (INSTALL) | CHANGING_CODE,
  /* The old state stays, so a snapshot of it that is being written goes on. */
  [ACTIVITY_DISCARD] = A (APPLY) | A (FREEZE) | A (INSTALL) | CHANGING_CODE,
  [ACTIVITY_FIRST] = A (AWAIT) | A (INSTALL) | A (RELOAD) | A (WITNESS),
  /* While the leader takes a snapshot, the other members are probably taking
  ** theirs, and could not convert their states. */
  [ACTIVITY_UPGRADE] = A (SAVE) | A (PREFLIGHT) | A (WITNESS),
  /* A rebuild reads snapshot and log, which SAVE and INSTALL replace. */
  [ACTIVITY_REBUILD] = A (OPEN) | A (QUERY) | A (SAVE) | A (INSTALL)
                       | A (RELOAD) | A (CONVERT) | A (REBUILD),
  [ACTIVITY_INSTALL] = A (REBUILD),
  /* A closing member has ended its work on snapshots before it asks. */
  [ACTIVITY_CLOSE] = A (OPEN) | A (APPLY) | A (QUERY) | A (CONVERT)
                     | A (PREFLIGHT) | A (CLOSE),
};

bool replica_may (const struct replica *replica,
                  enum replica_activity activity) {
  return (replica->activities & waits_for[activity]) == 0;
}

bool replica_is_active (const struct replica *replica,
                        enum replica_activity activity) {
  return (replica->activities >> activity & 1) != 0;
}

bool replica_holds_proposals (const struct replica *replica) {
  return (replica->activities & HOLD_PROPOSALS) != 0;
}

void replica_claim (struct replica *replica, enum replica_activity activity) {
  replica->activities |= (uint32_t)1 << activity;
}

void replica_release (struct replica *replica, enum replica_activity activity) {
  replica->activities &= ~((uint32_t)1 << activity);
}

void replica_claim_if (struct replica *replica, enum replica_activity activity,
                       bool is_active) {
  if (is_active) {
    replica_claim (replica, activity);
  } else {
    replica_release (replica, activity);
  }
}
