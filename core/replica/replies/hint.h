/* SPDX-License-Identifier: MIT
**
** hint.h - what a member tells its clients beside an answer. A slow member
** suggests that its readers move (client/endpoint.h). */

#ifndef RAFT_REPLICA_REPLIES_HINT_H
#define RAFT_REPLICA_REPLIES_HINT_H

#include "replica/replies/replies.h"

bool replica_is_slow (const struct replica *replica);
/* Returns whether a result that this member sends now is also stored under its
** command's idempotency key. A follower cannot tell. */
bool replica_stores_results (const struct replica *replica);
/* Sends the hint if this member is slow. The hint is a keep-alive, so that only
** clients that expect notifications get it, and older ones ignore it. */
void replica_maybe_hint (struct replica *replica,
                         struct replica_connection *connection);

#endif
