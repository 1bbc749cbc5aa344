/* SPDX-License-Identifier: MIT
**
** trouble.h - what keeps a member from doing its job. */

#ifndef RAFT_REPLICA_TROUBLE_H
#define RAFT_REPLICA_TROUBLE_H

#include "replica/common/status_map.h"

/* Adds the key "troubles" to a member's status, which must have all its other
** keys and its facts. */
void replica_troubles_map (struct status_map *status);

/* Appends to 'out' the troubles of 'list', which any member has encoded. Those
** that quote the machine are described anew from 'facts', and those that this
** release does not know are left out. Errors: RAFT_ENOMEM. */
int replica_troubles_repeat (struct wire_view list,
                             const struct replica_facts *facts,
                             struct raft_buffer *out);

#endif
