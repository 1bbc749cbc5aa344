/* SPDX-License-Identifier: MIT
**
** abandoned.h - what a leader does with a waiting command whose caller has
** closed its connection without cancelling it (requests/fair_queue.c). Both
** rules keep the order. One pays with commands, the other with throughput. */

#ifndef RAFT_REPLICA_ABANDONED_H
#define RAFT_REPLICA_ABANDONED_H

enum replica_abandoned {
  REPLICA_ABANDONED_DROP, /* it is dropped if a later command has passed it */
  REPLICA_ABANDONED_KEEP  /* no command passes another */
};

#endif
