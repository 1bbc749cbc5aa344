/* SPDX-License-Identifier: MIT
**
** cancelled_keys.h - the idempotency keys that "cancel_keys" has named.
**
** A command may arrive after its cancellation, which takes another connection.
** The marks of the two requests (wire/rpc.h) tell such a late attempt from a
** deliberate repetition. If either has no mark, the key is refused once.
**
** Rule: the keys are not replicated, and so are no guarantee.
** Rule: when the table is full, the sender with the most keys loses its oldest.
**       So a sender that cancels much evicts only its own keys. */

#ifndef RAFT_REPLICA_REQUESTS_CANCELLED_KEYS_H
#define RAFT_REPLICA_REQUESTS_CANCELLED_KEYS_H

#include "wire/entry.h"
#include "wire/rpc.h"

struct replica;

/* Remembers that 'client' has cancelled these keys. Errors: RAFT_ENOMEM. */
int replica_cancelled_keys_add (struct replica *replica,
                                struct wire_view client, struct wire_mark mark,
                                const struct wire_view *keys, size_t count);
/* Returns whether this new command must be refused, as a late attempt. */
bool replica_cancelled_keys_refuse (struct replica *replica,
                                    const struct wire_entry *entry,
                                    struct wire_mark mark);
void replica_cancelled_keys_free (struct replica *replica);

#endif
