/* SPDX-License-Identifier: MIT
**
** lanes.c - how many calls of each kind a client accepts and sends.
**
** The application's own calls are refused at their limit. The commands of locks
** and lines come in bursts that the application does not control, such as the
** renewals of 10,000 locks. They are queued instead, and only PACED_MAX are
** under way, which leaves room for other requests at the member. */

#include "client/inside.h"

#define PACED_MAX 256

static const unsigned limits[CLIENT_LANES] = {
  [CLIENT_LANE_PLAIN] = CLIENT_PLAIN_MAX,
  [CLIENT_LANE_PACED] = 16384,
  [CLIENT_LANE_URGENT] = 65536,
  /* By default a member lets 16384 queries wait, those of all clients. */
  [CLIENT_LANE_WAIT] = 12288,
};

unsigned client_lane_limit (enum client_lane lane) {
  return limits[lane];
}

static bool is_paced (const struct client_call *call) {
  return call->lane == CLIENT_LANE_PACED || call->lane == CLIENT_LANE_URGENT;
}

void client_lane_enter (struct client *client, struct client_call *call) {
  client->outstanding++;
  client->in_lane[call->lane]++;
  if (is_paced (call)) {
    client_request_move (client, call, call->lane == CLIENT_LANE_URGENT
                                         ? CLIENT_QUEUED_URGENT
                                         : CLIENT_QUEUED);
  }
}

void client_lane_finish (struct client *client,
                         const struct client_call *call) {
  if (is_paced (call) && !client_is_queued (call)) {
    client->paced--;
  }
}

void client_lanes_advance (struct client *client) {
  while (client->paced < PACED_MAX) {
    struct client_call *call = client_first (client, CLIENT_QUEUED_URGENT);
    if (call == NULL) {
      call = client_first (client, CLIENT_QUEUED);
    }
    if (call == NULL) {
      return;
    }
    client->paced++;
    client_request_move (client, call, CLIENT_WAITING);
  }
}
