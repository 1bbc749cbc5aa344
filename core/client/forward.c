/* SPDX-License-Identifier: MIT
**
** forward.c - lets a follower serve in the place of an unreachable leader. */

#include <string.h>

#include "client/inside.h"
#include "wire/value.h"

/* How long calls wait for a connection to the leader, beyond two round trips,
** before the follower is asked. The dial goes on. */
#define PATIENCE_US (100 * RAFT_MILLISECOND)
#define PROBE_US (5 * RAFT_SECOND)
/* How long the client stays for the answer to a check. The time doubles while
** checks remain unanswered, since every member may be that slow. */
#define CHECK_US RAFT_SECOND
#define CHECK_MAX_US (30 * RAFT_SECOND)

/* With RAFT_ID_NONE, the member redirects again. */
static void set_forwarding (struct client *client, unsigned endpoint,
                            raft_id leader) {
  struct raft_buffer *out = &client->envelope;
  struct wire_view array_of_one = { (const uint8_t *)"\x91", 1 };
  out->size = 0;
  if (wire_rpc_notification (out, WIRE_FORWARD_METHOD, array_of_one) == RAFT_OK
      && wire_value_unsigned (out, leader) == RAFT_OK
      && client_send_envelope (client, endpoint)) {
    client->endpoints[endpoint].forwards_to = leader;
  }
}

void client_forward_on_redirect (struct client *client, unsigned follower,
                                 unsigned leader, raft_id member) {
  if (!client->options.no_forward && leader != follower) {
    client->forward = (struct client_forward){ leader, member, follower,
                                               client->now + PROBE_US };
  }
}

static bool is_responsive (const struct client *client, unsigned endpoint) {
  return client->endpoints[endpoint].state == ENDPOINT_CONNECTED
         && client->endpoints[endpoint].silent_until <= client->now;
}

raft_time client_forward_deadline (const struct client *client) {
  const struct client_forward *forward = &client->forward;
  const struct client_endpoint *leader, *follower;
  if (forward->follower == CLIENT_NO_ENDPOINT) {
    return RAFT_TIME_MAX;
  }
  leader = &client->endpoints[forward->leader];
  follower = &client->endpoints[forward->follower];
  /* A witness redirects although it has been asked. */
  if (follower->state != ENDPOINT_CONNECTED
      || follower->checked != RAFT_ID_NONE
      || follower->forwards_to == forward->member
      || is_responsive (client, forward->leader)) {
    return RAFT_TIME_MAX;
  }
  if (leader->failures > 0) {
    return client->now;
  }
  return leader->state == ENDPOINT_DIALLING
           ? leader->dialled_at + PATIENCE_US + 2 * follower->connect_us
           : RAFT_TIME_MAX;
}

void client_forward_maybe_check (struct client *client) {
  struct client_forward *forward = &client->forward;
  if (client_forward_deadline (client) <= client->now) {
    if (client_send_check (client, forward->follower, CLIENT_CHECK_ID)) {
      struct client_endpoint *at = &client->endpoints[forward->follower];
      at->checked = forward->member;
      at->checked_at = client->now;
      at->check_us = client_clamp (2 * at->check_us, CHECK_US, CHECK_MAX_US);
    }
    forward->follower = CLIENT_NO_ENDPOINT;
  }
}

/* Each connection gets one check before the client leaves it. Otherwise a far
** member that could forward might always be left at its first redirect. */
static bool is_first_check_due (const struct client *client,
                                unsigned endpoint) {
  const struct client_endpoint *at = &client->endpoints[endpoint];
  return client->forward.follower == endpoint && at->checked_at < at->dialled_at
         && client_forward_deadline (client) <= client->now;
}

bool client_forward_awaits_check (const struct client *client,
                                  unsigned endpoint) {
  const struct client_endpoint *at = &client->endpoints[endpoint];
  if (is_first_check_due (client, endpoint)) {
    return true;
  }
  return at->checked != RAFT_ID_NONE
         && client->now < at->checked_at + at->check_us + 2 * at->connect_us;
}

void client_forward_on_check (struct client *client, unsigned endpoint,
                              const struct wire_rpc *rpc) {
  struct client_endpoint *at = &client->endpoints[endpoint];
  unsigned leader = client->forward.leader;
  if (rpc->error == RAFT_OK && at->checked != RAFT_ID_NONE
      && leader != CLIENT_NO_ENDPOINT && !is_responsive (client, leader)) {
    set_forwarding (client, endpoint, at->checked);
    memset (client->refused_at, 0, sizeof client->refused_at);
    at->is_leaving = false;
    if (client->target == leader) { /* the round begins again */
      client->target = CLIENT_NO_ENDPOINT;
    }
    client->for_target.tries = 0;
  }
  at->checked = RAFT_ID_NONE;
  at->check_us = 0;
  if (rpc->error != RAFT_OK && at->state == ENDPOINT_CONNECTED) {
    const struct client_call *waits = client_first (client, CLIENT_WAITING);
    client_on_unserved (client, endpoint,
                        waits != NULL ? client_kind_of (waits) : CLIENT_WRITES);
  }
}

static bool is_forwarding (const struct client *client, unsigned endpoint) {
  return endpoint != CLIENT_NO_ENDPOINT
         && client->endpoints[endpoint].state == ENDPOINT_CONNECTED
         && client->endpoints[endpoint].forwards_to != RAFT_ID_NONE;
}

void client_forward_on_success (struct client *client, unsigned endpoint) {
  if (client->forward.leader != CLIENT_NO_ENDPOINT && endpoint == client->target
      && (!is_forwarding (client, endpoint)
          || endpoint == client->forward.leader)) {
    client_forward_end (client);
  }
}

void client_forward_end (struct client *client) {
  client->forward.leader = client->forward.follower = CLIENT_NO_ENDPOINT;
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    if (is_forwarding (client, i)) {
      set_forwarding (client, i, RAFT_ID_NONE);
    }
  }
}

static bool has_sent_commands (const struct client *client) {
  const struct client_call *request = client_first (client, CLIENT_SENT);
  while (request != NULL && (request->kind != CLIENT_PROPOSE
                             || request->endpoint >= CLIENT_PARKED)) {
    request = client_next (client, request);
  }
  return request != NULL;
}

bool client_forward_maybe_return (struct client *client) {
  struct client_forward *forward = &client->forward;
  const struct client_endpoint *leader;
  if (forward->leader == CLIENT_NO_ENDPOINT || forward->leader == client->target
      || !is_forwarding (client, client->target)) {
    return true;
  }
  leader = &client->endpoints[forward->leader];
  if (leader->state == ENDPOINT_CONNECTED && leader->cluster[0] != '\0') {
    if (has_sent_commands (client)) {
      return false;
    }
    client->target = forward->leader;
  } else if (client->now >= forward->probe_at) {
    forward->probe_at = client->now + PROBE_US;
    client_endpoints_on_time (client); /* ends the last attempt */
    client_probe (client, forward->leader);
  }
  return true;
}
