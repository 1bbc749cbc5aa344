/* SPDX-License-Identifier: MIT
**
** unreachable.c - members that this one cannot connect to, and why.
**
** An operator needs the reason, such as a wrong address, but not for every
** attempt, and not for a member that merely restarts. So a reason is reported
** only after attempts have failed for a while, and then once. */

#include "replica/members/unreachable.h"

#include <string.h>

_Static_assert (RAFT_REASON_COUNT <= 64, "'traced' has one bit per reason");

/* Returns the slot of a member, or NULL. Pass id 0 to find a free slot. */
static struct replica_obstacle *find (struct replica_unreachable *unreachable,
                                      raft_id member) {
  for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
    if (unreachable->list[i].member == member) {
      return &unreachable->list[i];
    }
  }
  return NULL;
}

bool replica_unreachable_record (struct replica_unreachable *unreachable,
                                 raft_id member, const char *address,
                                 enum raft_reason reason, raft_time now) {
  struct replica_obstacle *one = find (unreachable, member);
  uint64_t bit = (uint64_t)1 << reason;
  if (one == NULL) {
    one = find (unreachable, RAFT_ID_NONE);
  }
  if (one == NULL || strlen (address) >= sizeof one->address) {
    return false;
  }
  if (one->member != member || strcmp (one->address, address) != 0) {
    memset (one, 0, sizeof *one);
    one->member = member;
    one->since = now;
    memcpy (one->address, address, strlen (address) + 1);
  }
  if (now - one->since < UNREACHABLE_AFTER_US) {
    return false;
  }
  one->reason = reason;
  if ((one->traced & bit) != 0) {
    return false;
  }
  one->traced |= bit;
  return true;
}

void replica_unreachable_clear (struct replica_unreachable *unreachable,
                                raft_id member) {
  struct replica_obstacle *one = find (unreachable, member);
  if (one != NULL) {
    memset (one, 0, sizeof *one);
  }
}

enum raft_reason replica_unreachable_reason (
  const struct replica_unreachable *unreachable, raft_id member) {
  for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
    if (unreachable->list[i].member == member) {
      return unreachable->list[i].reason;
    }
  }
  return RAFT_REASON_NONE;
}
