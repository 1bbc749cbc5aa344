/* SPDX-License-Identifier: MIT
**
** endpoint.c - a client's connections to members: which addresses it knows,
** which member gets each request, and when it leaves that member. */

#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "client/client.h"
#include "client/internal.h"
#include "wire/retry.h"
#include "wire/value.h"

/* ---- using and closing a connection ------------------------------------ */

bool client_send_envelope (struct client *client, unsigned endpoint) {
  const struct raft_buffer *out = &client->envelope;
  struct raft_slice bytes;
  if (raft_slice_copy (client->options.memory, out->data, out->size, &bytes)
      != RAFT_OK) {
    return false;
  }
  client->options.dial->send (client->options.dial, endpoint, bytes);
  return true;
}

/* Sends a follower read without a query. Returns false if memory runs out. */
static bool send_check (struct client *client, unsigned endpoint, uint32_t id) {
  static const uint8_t follower[] = "\x92\xc0\xa8" "follower";
  struct wire_view params = { follower, sizeof follower - 1 };
  client->envelope.size = 0;
  return wire_rpc_request (&client->envelope, id, "check_read", params)
           == RAFT_OK
         && client_send_envelope (client, endpoint);
}

void client_reconnect (struct client *client, unsigned endpoint) {
  client_cancels_on_leave (client, endpoint);
  client->options.dial->disconnect (client->options.dial, endpoint);
  client->endpoints[endpoint].state = ENDPOINT_IDLE;
  client_lose_sent (client, endpoint);
}

void client_hang_up (struct client *client, unsigned endpoint,
                     const char *reason) {
  client_endpoint_failed (client, endpoint, reason);
  (void)client_skip_address (client, endpoint);
  client_reconnect (client, endpoint);
}

/* Returns whether the connection may be closed. It must stay open if it carries
** a request that cannot be sent again, whose response may still arrive. */
static bool may_hang_up (const struct client *client, unsigned endpoint) {
  const struct client_call *request = client_first (client, CLIENT_SENT);
  while (request != NULL && (request->endpoint != endpoint
                             || client_may_resend (client, request))) {
    request = client_next (client, request);
  }
  return request == NULL
         && client->endpoints[endpoint].state == ENDPOINT_CONNECTED;
}

/* ---- learned addresses ------------------------------------------------- */

/* The least time between the status requests that go with calls. */
#define STATUS_US RAFT_SECOND

/* ---- the table ---------------------------------------------------------- */

/* Returns whether a request waits for a response from this endpoint. */
static bool awaits (const struct client *client, unsigned endpoint) {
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
    if (old >= given && !awaits (client, old)) {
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

/* Sends a status request with the id 0. */
static void ask_status (struct client *client, unsigned endpoint) {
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
    ask_status (client, endpoint);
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

/* ---- a follower in the place of an unreachable leader ------------------ */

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
    if (send_check (client, forward->follower, CLIENT_CHECK_ID)) {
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

/* Returns whether the first check on this endpoint's connection is about to be
** sent, or any check is pending there and not yet overdue. */
static bool forward_awaits_check (const struct client *client,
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

/* Makes the leader the target once it is reachable. Returns false while
** requests must wait for the follower's last commands. */
static bool forward_maybe_return (struct client *client) {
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

/* ---- leaving a connection that fails one kind of call ------------------ */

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
  if (awaits (client, parked)) {
    client_cancels_send (client);
    client->endpoints[parked] = client->endpoints[endpoint];
    client->endpoints[parked].checked = RAFT_ID_NONE;
    client->options.dial->move (client->options.dial, endpoint, parked);
  }
}

void client_close_parked (struct client *client) {
  for (unsigned i = CLIENT_PARKED; i < CLIENT_ENDPOINTS_MAX; i++) {
    if (client->endpoints[i].state != ENDPOINT_IDLE
        && !awaits (client, i)) {
      client_reconnect (client, i);
    }
  }
}

static bool try_to_leave (struct client *client, unsigned endpoint,
                          bool is_responsive) {
  maybe_park (client, endpoint, is_responsive);
  if (!may_hang_up (client, endpoint)) {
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

/* Returns false while the client is leaving the endpoint's connection, and new
** calls must wait so that they overtake none of its recent commands. */
static bool finish_leaving (struct client *client, unsigned endpoint) {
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
  if (forward_awaits_check (client, endpoint)
      || client->now < at->dialled_at + STAY_US
      || client->now < client->left_at + STAY_US) {
    return;
  }
  is_due
    = may_be_balancer (client, endpoint) && client->now >= *since + STAY_US;
  if (!awaits (client, endpoint)) {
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

/* ---- moving reads away from a slow member ------------------------------ */

#define PAUSE_US RAFT_SECOND /* between two trials */
/* A trial may take a third of the read's timeout, and at most this long. */
#define LIMIT_US (200 * RAFT_MILLISECOND)

static void trial_end (struct client *client) {
  client->trial.is_due = false;
  client->trial.until = 0;
}

/* Connects to the next endpoint in turn, if there is another. */
static void prepare (struct client *client) {
  struct client_trial *trial = &client->trial;
  trial_end (client);
  trial->next_at = client->now + PAUSE_US;
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    unsigned at = (client->for_reader.next + i) % client->endpoint_count;
    if (at != client->reader && client->endpoints[at].is_in_round) {
      client->for_reader.next = (at + 1) % client->endpoint_count;
      trial->endpoint = at;
      trial->is_due = true;
      client_probe (client, at);
      return;
    }
  }
}

void client_trial_on_hint (struct client *client, unsigned endpoint) {
  if (endpoint == client->reader && client->now >= client->trial.next_at) {
    prepare (client);
  } else if (endpoint == client->trial.endpoint) {
    trial_end (client);
  }
}

/* A blocking client notices answers only during a call, so a trial that began
** with the hint would often seem late. */
void client_trial_on_read (struct client *client,
                           const struct client_call *read) {
  struct client_trial *trial = &client->trial;
  if (!trial->is_due
      || client->endpoints[trial->endpoint].state != ENDPOINT_CONNECTED) {
    return;
  }
  trial->is_due = false;
  trial->next_at = client->now + PAUSE_US;
  trial->until = client->now + client_clamp (
    (read->deadline - read->wait_until) / 3, 0, LIMIT_US);
  (void)send_check (client, trial->endpoint, CLIENT_TRIAL_ID);
}

static void reader_move (struct client *client, unsigned endpoint);

void client_trial_on_answer (struct client *client, unsigned endpoint,
                             const struct wire_rpc *rpc) {
  if (rpc->error == RAFT_OK && endpoint == client->trial.endpoint
      && client->now < client->trial.until) {
    reader_move (client, endpoint);
  }
}

/* ---- choosing an endpoint ---------------------------------------------- */

/* Chooses the endpoint for each request: the leader if it is known,
** otherwise one endpoint after another.
**
** An endpoint is a member's address. After an endpoint has failed, the client
** does not reconnect to it for a while and prefers the others. This pause
** doubles with each further failure. */

/* Longer than a usual election, in which follower reads fail anywhere. */
#define RETURN_US RAFT_SECOND
/* After a timeout the client stays away this many times as long as the read has
** waited, up to a maximum, so that a member that hangs costs little time. */
#define RETURN_FACTOR 10
#define RETURN_MAX_US (60 * RAFT_SECOND)
/* An idle connection this old may lead to a host that is gone. */
#define STALE_US RAFT_SECOND

/* Returns the pause before the next attempt. The pause is a random 50 to 100 %
** of an exponential backoff, so that clients that failed together do not retry
** together. */
raft_time client_pause (struct client *client, unsigned tries) {
  unsigned doublings = tries < CLIENT_DOUBLINGS ? tries : CLIENT_DOUBLINGS;
  raft_time pause = client->options.retry_us << doublings;
  uint64_t chance = client->options.clock->random (client->options.clock);
  return pause / 2 + chance % (pause / 2 + 1);
}

/* Like client_pause, but returns at least 'hint', the wait that a member has
** asked for. */
raft_time client_pause_hinted (struct client *client, unsigned tries,
                               raft_time hint) {
  raft_time pause = client_pause (client, tries);
  uint64_t chance;
  if (pause >= hint) {
    return pause;
  }
  chance = client->options.clock->random (client->options.clock);
  return hint + chance % (hint / 2 + 1);
}

bool client_dial (struct client *client, unsigned endpoint) {
  struct client_endpoint *at = &client->endpoints[endpoint];
  if (at->state == ENDPOINT_IDLE && at->pause_until <= client->now) {
    at->state = ENDPOINT_DIALLING;
    at->is_probing = false;
    at->dialled_at = client->now;
    at->dial_until
      = client->now + (client->dial_us != 0 ? client->dial_us : CLIENT_DIAL_US);
    client->options.dial->connect (client->options.dial, endpoint,
                                   at->address);
  }
  return at->state == ENDPOINT_CONNECTED;
}

void client_probe (struct client *client, unsigned endpoint) {
  if (client->endpoints[endpoint].state == ENDPOINT_IDLE) {
    (void)client_dial (client, endpoint);
    client->endpoints[endpoint].is_probing = true;
  }
}

/* The time taken to connect serves as an estimate of the round trip. That time
** is ignored if client_probe started the connection to an unresponsive member,
** because the time may then include the rest of an outage. */
void client_endpoint_connected (struct client *client, unsigned endpoint) {
  struct client_endpoint *at = &client->endpoints[endpoint];
  at->state = ENDPOINT_CONNECTED;
  at->last_received = client->now;
  at->reason = NULL;
  at->failed_to_connect = false;
  at->cluster[0] = '\0';
  at->status_due = 0;
  at->has_answered = at->is_leaving = at->is_heard = false;
  at->patience_us = 0;
  at->checked = at->forwards_to = RAFT_ID_NONE;
  if (!at->is_probing) {
    at->connect_us = client->now - at->dialled_at;
    client->dial_us
      = client_clamp (2 * at->connect_us, CLIENT_DIAL_US, CLIENT_DIAL_MAX_US);
  }
  if (!client_is_given (client, endpoint)) {
    at->state = ENDPOINT_DIALLING; /* until client_on_status */
    at->dial_until = client->now + 2 * at->connect_us
                     + CLIENT_SILENCE_MAX * (at->failures + 1);
  }
  /* The kernel also accepts connections for a stopped process, so only a
  ** response ends a probe. */
  if (at->is_probing || at->state == ENDPOINT_DIALLING) {
    ask_status (client, endpoint);
  }
}

/* A member that stopped responding is skipped while another member is
** connected. If the skipped member is in fact the leader, the connected member
** will say so, and the client will check in the background whether the leader
** responds again (client_probe). */
static bool is_avoided (const struct client *client, unsigned endpoint) {
  if (client->endpoints[endpoint].silent_until <= client->now) {
    return false;
  }
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    if (client->endpoints[i].state == ENDPOINT_CONNECTED
        && client->endpoints[i].silent_until <= client->now) {
      return true;
    }
  }
  return false;
}

bool client_avoids_member (const struct client *client) {
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    if (client->endpoints[i].silent_until > client->now) {
      return true;
    }
  }
  return false;
}

/* Returns the round's next endpoint that is not paused after a failure. If all
** are paused, returns the endpoint whose pause ends first. */
static unsigned next_in_round (const struct client *client, unsigned *next) {
  unsigned best = CLIENT_NO_ENDPOINT, i;
  for (i = 0; i < client->endpoint_count; i++) {
    unsigned at = (*next + i) % client->endpoint_count;
    const struct client_endpoint *endpoint = &client->endpoints[at];
    if (!endpoint->is_in_round || is_avoided (client, at)) {
      continue;
    }
    if (endpoint->pause_until <= client->now) {
      best = at;
      break;
    }
    if (best == CLIENT_NO_ENDPOINT
        || endpoint->pause_until < client->endpoints[best].pause_until) {
      best = at;
    }
  }
  *next = (best + 1) % client->endpoint_count;
  return best;
}

/* Returns the next connected endpoint, the newest first, or CLIENT_NO_ENDPOINT.
** Dials those that it passes, so that no call waits for a host that is gone. */
static unsigned next_connected (struct client *client, unsigned *position) {
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    unsigned at = client->newest[(*position)++ % client->endpoint_count];
    const struct client_endpoint *endpoint = &client->endpoints[at];
    if (!endpoint->is_in_round && endpoint->state == ENDPOINT_CONNECTED
        && client->now > endpoint->last_received + STALE_US
        && !awaits (client, at)) {
      client_reconnect (client, at);
    }
    if (client_dial (client, at) && !is_avoided (client, at)) {
      return at;
    }
  }
  return CLIENT_NO_ENDPOINT;
}

/* Turns to the learned addresses after one round, or as soon as a silent host
** has held up that round. */
static unsigned choose (struct client *client, struct client_search *search) {
  unsigned size = 0;
  for (unsigned i = 0; i < client->endpoint_count; i++) {
    size += client->endpoints[i].is_in_round;
  }
  if (size == client->endpoint_count) {
    return next_in_round (client, &search->next);
  }
  if (search->tries == 0) {
    search->round_until = client->now + CLIENT_DIAL_US;
    search->position = 0;
  }
  if (search->tries++ < size && client->now < search->round_until) {
    unsigned at = next_in_round (client, &search->next);
    if (at != CLIENT_NO_ENDPOINT) {
      return at;
    }
  }
  return next_connected (client, &search->position);
}

static unsigned if_connected (struct client *client, unsigned endpoint) {
  if (endpoint != CLIENT_NO_ENDPOINT && finish_leaving (client, endpoint)
      && client_dial (client, endpoint)) {
    return endpoint;
  }
  return CLIENT_NO_ENDPOINT;
}

unsigned client_target (struct client *client) {
  if (client->target == CLIENT_NO_ENDPOINT) {
    client->target = choose (client, &client->for_target);
    client->hops = 0;
  }
  return forward_maybe_return (client)
           ? if_connected (client, client->target) : CLIENT_NO_ENDPOINT;
}

/* Requests that any member can answer keep going to the same endpoint, to reuse
** its connection. The initial endpoint is chosen at random, which spreads
** clients over all members. With the option starts_at_first, the client returns
** to the first endpoint at least RETURN_US after its last change. */
unsigned client_reader (struct client *client) {
  if (client->options.starts_at_first && client->now >= client->return_at
      && client->reader != 0) {
    client->reader = CLIENT_NO_ENDPOINT;
    client->for_reader = (struct client_search){ 0 };
    client->return_at = client->now + RETURN_US;
  }
  if (client->reader == CLIENT_NO_ENDPOINT) {
    client->reader = choose (client, &client->for_reader);
  }
  return if_connected (client, client->reader);
}

static void postpone_return (struct client *client, raft_time pause) {
  if (client->return_at < client->now + pause) {
    client->return_at = client->now + pause;
  }
}

void client_reader_drop (struct client *client, unsigned endpoint) {
  if (client->reader == endpoint) {
    client->reader = CLIENT_NO_ENDPOINT;
    client->for_reader.next = (endpoint + 1) % client->endpoint_count;
    postpone_return (client, RETURN_US);
    trial_end (client);
  }
}

/* Makes this endpoint the reader, in place of a slow member. */
static void reader_move (struct client *client, unsigned endpoint) {
  if (client->reader == 0) {
    postpone_return (client, RETURN_MAX_US);
  }
  client->reader = endpoint;
}

void client_reader_avoid (struct client *client, unsigned endpoint,
                          raft_time lost_us) {
  client_reader_drop (client, endpoint);
  if (endpoint == 0) {
    postpone_return (client, client_clamp (RETURN_FACTOR * lost_us, RETURN_US,
                                           RETURN_MAX_US));
  }
}

void client_endpoint_failed (struct client *client, unsigned endpoint,
                             const char *reason) {
  struct client_endpoint *at = &client->endpoints[endpoint];
  at->reason = reason;
  at->denial = NULL;
  at->failed_to_connect = at->state == ENDPOINT_DIALLING;
  at->pause_until = client->now + client_pause (client, at->failures);
  if (at->failures < CLIENT_DOUBLINGS) {
    at->failures++;
  }
  if (client->target == endpoint) {
    client->target = CLIENT_NO_ENDPOINT;
  }
  client_reader_drop (client, endpoint);
}

bool client_skip_address (struct client *client, unsigned endpoint) {
  struct port_dial *dial = client->options.dial;
  return dial->skip_address != NULL && dial->skip_address (dial, endpoint);
}

void client_endpoint_succeeded (struct client *client, unsigned endpoint) {
  if (client->target == endpoint) {
    client->for_target.tries = 0;
  }
  if (client->reader == endpoint) {
    client->for_reader.tries = 0;
  }
  client->endpoints[endpoint].failures = 0;
  client->endpoints[endpoint].pause_until = 0;
  client->endpoints[endpoint].reason = NULL;
  client->endpoints[endpoint].denial = NULL;
}

/* Aborts the connection attempts that have timed out. */
void client_endpoints_on_time (struct client *client) {
  unsigned i;
  for (i = 0; i < client->endpoint_count; i++) {
    struct client_endpoint *endpoint = &client->endpoints[i];
    if (endpoint->state == ENDPOINT_DIALLING
        && endpoint->dial_until <= client->now) {
      if (client->dial_us == 0 || endpoint->failures > 1) {
        client->dial_us = CLIENT_DIAL_MAX_US;
      }
      client_endpoint_failed (client, i, "no response");
      (void)client_skip_address (client, i);
      endpoint->state = ENDPOINT_IDLE;
      client->options.dial->disconnect (client->options.dial, i);
    }
  }
}

raft_time client_endpoints_deadline (const struct client *client) {
  raft_time deadline = RAFT_TIME_MAX;
  unsigned i;
  for (i = 0; i < client->endpoint_count; i++) {
    const struct client_endpoint *endpoint = &client->endpoints[i];
    raft_time due = RAFT_TIME_MAX;
    if (endpoint->state == ENDPOINT_DIALLING) {
      due = endpoint->dial_until;
    } else if (endpoint->state == ENDPOINT_IDLE
               && endpoint->pause_until > client->now) {
      due = endpoint->pause_until;
    }
    deadline = due < deadline ? due : deadline;
  }
  return deadline;
}
