/* SPDX-License-Identifier: MIT
**
** host.h - for a runtime that can observe its host. */

#ifndef RAFT_REPLICA_HOST_H
#define RAFT_REPLICA_HOST_H

#include "base/types.h"

struct replica;

/* Reports the free space of the member's disk, about once a second. */
void replica_on_free_space (struct replica *replica, uint64_t bytes);
/* Refuses all commands that have arrived and are not in the log yet, because
** they may have waited through a long pause of the process. */
void replica_on_paused (struct replica *replica);

#endif
