/* SPDX-License-Identifier: MIT
**
** batch.h - several events that a member handles as one.
**
** A runtime may enclose events that have already happened, such as the requests
** of one read, in these two calls. The member then reads the clock and looks
** for pending work once for all of them. */

#ifndef RAFT_REPLICA_BATCH_H
#define RAFT_REPLICA_BATCH_H

#include "replica/replica.h"

RAFT_HIDDEN_BEGIN

void replica_batch_begin (struct replica *replica);
void replica_batch_end (struct replica *replica);

RAFT_HIDDEN_END

#endif
