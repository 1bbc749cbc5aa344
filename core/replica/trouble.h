/* SPDX-License-Identifier: MIT
**
** trouble.h - what keeps a member from doing its job. */

#ifndef RAFT_REPLICA_TROUBLE_H
#define RAFT_REPLICA_TROUBLE_H

#include "replica/common/status_map.h"

/* Adds the key "troubles" to a member's status, which must have all its other
** keys. 'wall' is the time in microseconds since 1970. */
void replica_troubles_map (struct status_map *status, raft_time wall);

#endif
