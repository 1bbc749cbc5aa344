/* SPDX-License-Identifier: MIT
**
** reconnect.c - leaves a connection that fails one kind of call. */

#include "client/inside.h"

/* Longer than a usual election, in which every member refuses. */
#define STAY_US (500 * RAFT_MILLISECOND)
/* A slow member still serves, and its address may lead to no other. */
#define SLOW_STAY_US (5 * RAFT_SECOND)
/* New calls wait for a command on the old connection until it is this old. */
#define DRAIN_US RAFT_SECOND

/* Takes along the calls that cannot be repeated. At a member that responds, all
** but waiting queries stay, since a long call might otherwise never end. */
static void maybe_park (struct client *client, unsigned endpoint,
                        bool is_responsive) {
  struct client_call *request = client_first (client, CLIENT_SENT);
  unsigned parked = CLIENT_PARKED;
  while (parked < CLIENT_ENDPOINTS_MAX
         && client->endpoints[parked].state != ENDPOINT_IDLE) {
    parked++;
  }
  if (endpoint >= CLIENT_PARKED || parked == CLIENT_ENDPOINTS_MAX) {
    return;
  }
  for (; request != NULL; request = client_next (client, request)) {
    if (request->endpoint == endpoint
        && (!client_may_resend (client, request)
            || (is_responsive && request->lane != CLIENT_LANE_WAIT))) {
      request->endpoint = parked;
    }
  }
  if (client_awaits (client, parked)) {
    client_cancels_send (client);
    client->endpoints[parked] = client->endpoints[endpoint];
    client->endpoints[parked].checked = RAFT_ID_NONE;
    client->options.dial->move (client->options.dial, endpoint, parked);
  }
}

void client_close_parked (struct client *client) {
  for (unsigned i = CLIENT_PARKED; i < CLIENT_ENDPOINTS_MAX; i++) {
    if (client->endpoints[i].state != ENDPOINT_IDLE
        && !client_awaits (client, i)) {
      client_reconnect (client, i);
    }
  }
}

static bool try_to_leave (struct client *client, unsigned endpoint,
                          bool is_responsive) {
  maybe_park (client, endpoint, is_responsive);
  if (!client_may_hang_up (client, endpoint)) {
    return false;
  }
  client_reconnect (client, endpoint);
  return true;
}

bool client_leave_silent (struct client *client, unsigned endpoint) {
  client_endpoint_failed (client, endpoint, "no response");
  if (!client->endpoints[endpoint].is_leaving) { /* or it has been skipped */
    (void)client_skip_address (client, endpoint);
  }
  return try_to_leave (client, endpoint, false);
}

bool client_finish_leaving (struct client *client, unsigned endpoint) {
  const struct client_endpoint *at = &client->endpoints[endpoint];
  const struct client_call *request = client_first (client, CLIENT_SENT);
  if (!at->is_leaving || at->state != ENDPOINT_CONNECTED) {
    return true;
  }
  for (; request != NULL; request = client_next (client, request)) {
    bool is_recent = request->endpoint == endpoint
                     && client->now < request->sent_at + DRAIN_US;
    if (request->kind != CLIENT_QUERY && is_recent) {
      return false;
    }
  }
  return try_to_leave (client, endpoint, true);
}

unsigned client_kind_of (const struct client_call *request) {
  return request->kind == CLIENT_QUERY ? request->query.read : CLIENT_WRITES;
}

void client_on_served (struct client *client, unsigned kind) {
  client->refused_at[kind] = 0;
}

static bool may_be_balancer (const struct client *client, unsigned endpoint) {
  return !client->options.is_own && endpoint < client->options.address_count;
}

static void begin_leaving (struct client *client, unsigned endpoint) {
  if (!client->endpoints[endpoint].is_leaving) {
    (void)client_skip_address (client, endpoint);
    client->endpoints[endpoint].is_leaving = true;
    client->left_at = client->now;
  }
}

void client_on_unserved (struct client *client, unsigned endpoint,
                         unsigned kind) {
  const struct client_endpoint *at = &client->endpoints[endpoint];
  raft_time *since = &client->refused_at[kind];
  bool is_due;
  if (*since == 0) {
    *since = client->now;
  }
  if (client_forward_awaits_check (client, endpoint)
      || client->now < at->dialled_at + STAY_US
      || client->now < client->left_at + STAY_US) {
    return;
  }
  is_due
    = may_be_balancer (client, endpoint) && client->now >= *since + STAY_US;
  if (!client_awaits (client, endpoint)) {
    if (client_skip_address (client, endpoint) || is_due) {
      client->left_at = client->now;
      client_reconnect (client, endpoint);
    }
  } else if (is_due) {
    begin_leaving (client, endpoint);
  }
}

void client_on_slow (struct client *client, unsigned endpoint) {
  if (may_be_balancer (client, endpoint)
      && client->now >= client->left_at + SLOW_STAY_US
      && (client->options.address_count == 1
          || client->endpoints[endpoint].forwards_to != RAFT_ID_NONE)) {
    begin_leaving (client, endpoint);
    if (client->target == endpoint) {
      client->target = CLIENT_NO_ENDPOINT;
    }
  }
}
