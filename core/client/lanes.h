/* SPDX-License-Identifier: MIT
**
** lanes.h - how many calls of each kind a client accepts and sends. */

#ifndef RAFT_CLIENT_LANES_H
#define RAFT_CLIENT_LANES_H

#include "client/client.h"

/* Counts a call that was just started, and queues it if its lane is paced. */
void client_lane_enter (struct client *client, struct client_call *call);
/* Called before a call leaves its list because it has finished. */
void client_lane_finish (struct client *client, const struct client_call *call);
/* Moves queued calls to the waiting list while there is room. */
void client_lanes_advance (struct client *client);

static inline bool client_is_queued (const struct client_call *call) {
  return call->place == CLIENT_QUEUED || call->place == CLIENT_QUEUED_URGENT;
}

#endif
