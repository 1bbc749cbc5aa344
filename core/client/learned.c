/* SPDX-License-Identifier: MIT
**
** learned.c - the addresses that a client has learned from members. */

#include <stdio.h>
#include <string.h>

#include "client/inside.h"
#include "wire/value.h"

/* The least time between the status requests that go with calls. */
#define STATUS_US RAFT_SECOND

/* ---- the table ---------------------------------------------------------- */

bool client_awaits (const struct client *client, unsigned endpoint) {
  const struct client_call *request = client_first (client, CLIENT_SENT);
  while (request != NULL && request->endpoint != endpoint) {
    request = client_next (client, request);
  }
  return request != NULL;
}

/* Returns a position in client->newest whose endpoint may be overwritten. */
static unsigned make_room (struct client *client) {
  unsigned given = client->options.address_count;
  if (client->endpoint_count < given + CLIENT_LEARNED_MAX) {
    client->newest[client->endpoint_count] = (uint8_t)client->endpoint_count;
    return client->endpoint_count++;
  }
  for (unsigned i = client->endpoint_count; i-- > 0;) {
    unsigned old = client->newest[i];
    if (old >= given && !client_awaits (client, old)) {
      client_reconnect (client, old);
      return i;
    }
  }
  return CLIENT_NO_ENDPOINT;
}

static unsigned make_newest (struct client *client, unsigned position) {
  uint8_t endpoint = client->newest[position];
  memmove (client->newest + 1, client->newest, position);
  client->newest[0] = endpoint;
  return endpoint;
}

unsigned client_learn (struct client *client, struct wire_view address) {
  struct client_endpoint *at;
  unsigned position;
  if (address.size == 0 || address.size >= WIRE_ADDRESS_MAX
      || memchr (address.data, '\0', address.size) != NULL) {
    return CLIENT_NO_ENDPOINT;
  }
  for (position = 0; position < client->endpoint_count; position++) {
    at = &client->endpoints[client->newest[position]];
    if (strlen (at->address) == address.size
        && memcmp (at->address, address.data, address.size) == 0) {
      return make_newest (client, position);
    }
  }
  position = make_room (client);
  if (position == CLIENT_NO_ENDPOINT) {
    return CLIENT_NO_ENDPOINT;
  }
  at = &client->endpoints[client->newest[position]];
  memset (at, 0, sizeof *at);
  memcpy (at->address, address.data, address.size);
  return make_newest (client, position);
}

/* ---- clusters ----------------------------------------------------------- */

void client_ask_status (struct client *client, unsigned endpoint) {
  struct raft_buffer *out = &client->envelope;
  client->endpoints[endpoint].status_due = client->now + STATUS_US;
  out->size = 0;
  if (wire_rpc_request_head (out, 0, "status") == RAFT_OK
      && wire_value_array (out, 0) == RAFT_OK) {
    (void)client_send_envelope (client, endpoint);
  }
}

void client_maybe_ask_status (struct client *client, unsigned endpoint) {
  const struct client_endpoint *at = &client->endpoints[endpoint];
  if (client->now >= at->status_due
      && (at->cluster[0] == '\0' || client->options.is_own)) {
    client_ask_status (client, endpoint);
  }
}

void client_meet (struct client *client, unsigned endpoint) {
  struct client_endpoint *at = &client->endpoints[endpoint];
  at->has_answered = true;
  if (!client_is_given (client, endpoint) || at->cluster[0] == '\0'
      || strcmp (at->cluster, client->cluster) == 0) {
    return;
  }
  memcpy (client->cluster, at->cluster, sizeof client->cluster);
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    if (!client_is_given (client, i)
        && client->endpoints[i].state == ENDPOINT_CONNECTED) {
      client_reconnect (client, i);
    }
  }
}

/* Returns an empty string if the map has no string under this key. */
static struct wire_view string_at (struct wire_view map, const char *key) {
  struct wire_view value = wire_map_find (map, key);
  struct wire_cursor cursor = { value.data, value.size, 0 };
  if (wire_cursor_string (&cursor, &value) != RAFT_OK) {
    value.size = 0;
  }
  return value;
}

/* Makes the members of a status the round. */
static void take_members (struct client *client, struct wire_view status) {
  struct wire_view member, list = wire_map_find (status, "members");
  struct wire_cursor cursor = { list.data, list.size, 0 };
  uint32_t count;
  if (wire_cursor_array (&cursor, &count) != RAFT_OK) {
    return;
  }
  for (unsigned i = 1; i < client->endpoint_count; i++) {
    client->endpoints[i].is_in_round = false;
  }
  while (wire_cursor_value (&cursor, &member) == RAFT_OK) {
    unsigned endpoint = client_learn (client, string_at (member, "address"));
    if (endpoint != CLIENT_NO_ENDPOINT) {
      client->endpoints[endpoint].is_in_round = true;
    }
  }
}

/* A member that denies the status denies each call too. A call gets that denial
** only from the probable leader, since a search also meets other clusters. */
void client_on_status (struct client *client, unsigned endpoint,
                       const struct wire_rpc *rpc) {
  struct client_endpoint *at = &client->endpoints[endpoint];
  struct wire_view id = string_at (rpc->result, "cluster");
  bool is_denied = rpc->error == RAFT_EDENIED;
  if (id.size == sizeof at->cluster - 1) {
    memcpy (at->cluster, id.data, id.size);
  } else if (rpc->error != RAFT_OK) {
    at->status_due = 0;
  }
  if (is_denied) {
    at->status_due = CLIENT_STATUS_DENIED;
    (void)snprintf (at->refusal, sizeof at->refusal, "%.*s",
                    (int)rpc->message.size, (const char *)rpc->message.data);
  }
  if (at->state == ENDPOINT_DIALLING
      && !(is_denied && endpoint == client->target)
      && strcmp (at->cluster, client->cluster) != 0) {
    client_hang_up (client, endpoint,
                    rpc->error != RAFT_OK ? raft_error_text (rpc->error)
                                          : "a member of another cluster");
    return;
  }
  at->state = ENDPOINT_CONNECTED;
  if (at->has_answered) { /* the call went before the status request */
    client_meet (client, endpoint);
  }
  if (client->options.is_own) {
    take_members (client, rpc->result);
  }
}
