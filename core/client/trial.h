/* SPDX-License-Identifier: MIT
**
** trial.h - moves follower reads and stale reads away from a slow member.
**
** A slow member answers as usual, but first sends the hint [2, "alive",
** ["slow"]]. Along with its next read, the client then sends a "trial" to
** another member: a follower read without a query. Reads move there if the
** trial succeeds quickly and without that hint.
**
** Rule: no call depends on a trial. So no read fails or moves if the other
**       members are unreachable, distant, cut off or slow too. */

#ifndef RAFT_CLIENT_TRIAL_H
#define RAFT_CLIENT_TRIAL_H

#include "client/client.h"

#define CLIENT_TRIAL_ID UINT32_MAX /* no call has this id */

struct client_trial {
  unsigned endpoint; /* of the latest trial */
  bool is_due;       /* the next read sends it */
  raft_time until;   /* its answer counts before this time */
  raft_time next_at; /* hints start no other trial before this time */
};

/* Called when a member says that it is slow. */
void client_trial_on_hint (struct client *client, unsigned endpoint);
/* Called when a read that any member can answer has been sent. */
void client_trial_on_read (struct client *client,
                           const struct client_call *read);
void client_trial_on_answer (struct client *client, unsigned endpoint,
                             const struct wire_rpc *rpc);
void client_trial_end (struct client *client);

#endif
