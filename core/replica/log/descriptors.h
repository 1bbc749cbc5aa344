/* SPDX-License-Identifier: MIT
**
** descriptors.h - lets disk requests wait while no file descriptor is free.
**
** The limit on connections keeps descriptors for the member's files. But an
** embedding program, the machine or other processes can use them up. All parts
** therefore reach the disk through this port, which repeats a request that has
** failed for that reason. To its submitter, the disk is merely slow.
**
** Rule: other requests pass a waiting one, so the log goes on in its open
**       files. None can depend on it, since it has returned no file or names.
** Rule: only an open member waits. One that is starting fails instead. */

#ifndef RAFT_REPLICA_LOG_DESCRIPTORS_H
#define RAFT_REPLICA_LOG_DESCRIPTORS_H

#include "port/fs.h"
#include "replica/replica.h"

/* A transfer to each peer, and a few requests of the other parts. */
#define DESCRIPTORS_REQUESTS (REPLICA_PEERS_MAX + 16)

/* A request that needs a descriptor. Its callback is kept here meanwhile. */
struct descriptors_slot {
  struct fs_request *request; /* NULL: the slot is free */
  void (*done) (struct fs_request *request);
  void *owner;
  bool is_waiting;
};

struct replica_descriptors {
  struct port_fs port; /* must be first */
  struct port_fs *below;
  struct replica *replica;
  raft_time retry_at;    /* RAFT_TIME_MAX: no request waits */
  raft_time quiet_until; /* no further warning before this time */
  struct descriptors_slot slots[DESCRIPTORS_REQUESTS];
};

void replica_descriptors_init (struct replica_descriptors *self);
/* Returns the port, which passes its requests on to the runtime's disk. */
struct port_fs *replica_descriptors_wrap (struct replica *replica);
/* Submits the waiting requests again. */
void replica_descriptors_retry (struct replica *replica);

#endif
