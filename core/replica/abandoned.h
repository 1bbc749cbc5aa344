/* SPDX-License-Identifier: MIT
**
** abandoned.h - what an overloaded leader does with a waiting command whose
** caller has closed its connection without cancelling it (requests/lanes.c).
** No choice keeps the order, the throughput and every command at once. */

#ifndef RAFT_REPLICA_ABANDONED_H
#define RAFT_REPLICA_ABANDONED_H

enum replica_abandoned {
  REPLICA_ABANDONED_LAST, /* it waits for the callers that are still there */
  REPLICA_ABANDONED_KEEP, /* it keeps its place */
  REPLICA_ABANDONED_DROP  /* it is dropped once a later command has passed it */
};

#endif
