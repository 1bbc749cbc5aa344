/* SPDX-License-Identifier: MIT
**
** unreachable.h - members that this one cannot connect to, and why.
**
** The runtime reports each failed attempt to connect, with a reason. The reason
** appears in the trace and the status only after attempts have failed for
** UNREACHABLE_AFTER_US, so that a member that merely restarts is not reported.
** The same reason is not traced again until the member has been reached or its
** address has changed. */

#ifndef RAFT_REPLICA_MEMBERS_UNREACHABLE_H
#define RAFT_REPLICA_MEMBERS_UNREACHABLE_H

#include "base/limit.h"
#include "base/trace.h"
#include "wire/configuration.h"

#define UNREACHABLE_AFTER_US (2 * RAFT_SECOND)

struct replica_obstacle {
  raft_id member;          /* 0: this slot is free */
  /* Why the last attempt failed. It stays NONE until attempts have failed for
  ** UNREACHABLE_AFTER_US. */
  enum raft_reason reason;
  uint64_t traced;         /* a bit set of the reasons that were traced */
  raft_time since;         /* time of the first failed attempt */
  char address[WIRE_ADDRESS_MAX];
};

/* A zeroed struct means that every member is reachable. */
struct replica_unreachable {
  struct replica_obstacle list[RAFT_MEMBERS_MAX];
};

/* Records a failed attempt to connect to 'member' at 'address'. Returns whether
** the reason should be traced. */
bool replica_unreachable_record (struct replica_unreachable *unreachable,
                                 raft_id member, const char *address,
                                 enum raft_reason reason, raft_time now);
/* Forgets the failed attempts to connect to 'member'. Called when that member
** has been reached or removed. */
void replica_unreachable_clear (struct replica_unreachable *unreachable,
                                raft_id member);
/* Returns why a member cannot be reached, or RAFT_REASON_NONE if it is
** reachable or attempts have only just begun to fail. */
enum raft_reason replica_unreachable_reason (
  const struct replica_unreachable *unreachable, raft_id member);

#endif
