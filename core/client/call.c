/* SPDX-License-Identifier: MIT
**
** call.c - a client's requests from their start to their result: their
** bytes, ids and lists, the limits on their number, and their errors. */

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "client/client.h"
#include "client/internal.h"
#include "wire/retry.h"
#include "wire/value.h"

/* ---- the bytes of a request -------------------------------------------- */

/* Encodes a client's requests.
**
** The body of a request (its command, query or params) is copied once, into
** the middle of a memory block. Each attempt writes the rest of the message
** around the body, and the network sends a slice of that block:
**
**   | unused | [0, id, "propose", [ | body | session, sequence, … ]] | unused |
**   0                               HEAD_MAX
**
** Rule: a block does not change while the network holds a slice of it. If the
**       request is sent again during that time, its body is copied to a new
**       block. */

#define HEAD_MAX (16 + CLIENT_METHOD_MAX) /* bytes before the body */
#define TAIL_MAX 72                       /* bytes after the body */
/* Message buffers of up to this size are reused for later requests. */
#define KEPT_BYTES (64 * RAFT_KIB)

static bool is_shared (const struct raft_block *block) {
  return block->owners > 1;
}

/* The size of a small block is rounded up to a power of two, so that a reused
** block is seldom too small. */
static size_t block_size (size_t needed) {
  size_t size = 128;
  while (size < needed && size < KEPT_BYTES) {
    size *= 2;
  }
  return size < needed ? needed : size;
}

static struct raft_block *take_block (struct client *client, size_t needed) {
  if (client->spare_count > 0) {
    struct raft_block *block = client->spare[--client->spare_count];
    if (block->size >= needed) {
      return block;
    }
    raft_block_release (block);
  }
  return raft_block_new (client->options.memory, block_size (needed));
}

/* Copies 'body' (a command, a query or RPC parameters) into a new message
** buffer for the request. Errors: RAFT_ENOMEM. */
static int message_store (struct client *client, struct client_call *request,
                          struct wire_view body) {
  struct raft_block *block
    = take_block (client, HEAD_MAX + body.size + TAIL_MAX);
  if (block == NULL) {
    return RAFT_ENOMEM;
  }
  if (body.size > 0) {
    memcpy (block->bytes + HEAD_MAX, body.data, body.size);
  }
  raft_block_release (request->block);
  request->block = block;
  request->body_size = body.size;
  return RAFT_OK;
}

struct wire_view client_message_body (const struct client_call *request) {
  return (struct wire_view){ request->block->bytes + HEAD_MAX,
                             request->body_size };
}

/* Releases the message buffer of a finished request, or keeps it for reuse. */
static void message_release (struct client *client,
                             struct client_call *request) {
  if (request->block->size > KEPT_BYTES || is_shared (request->block)
      || client->spare_count == CLIENT_SLOTS) {
    raft_block_release (request->block);
  } else {
    client->spare[client->spare_count++] = request->block;
  }
  request->block = NULL;
}

/* Returns the lowest sequence number among the pending calls of the session,
** or the next unused number if no call is pending. */
static uint64_t first_unacknowledged (const struct client *client) {
  const struct client_call *oldest;
  if (client_list_is_empty (&client->ordered)) {
    return client->next_sequence;
  }
  oldest = (const struct client_call *)(const void *)(
    (const char *)client->ordered.next
    - offsetof (struct client_call, ordered));
  return oldest->sequence;
}

static int encode_propose (struct client *client,
                           const struct client_call *request) {
  struct wire_propose propose = { 0 };
  uint64_t first = first_unacknowledged (client);
  if (request->has_key) {
    int status = wire_value_array (&client->envelope, 2);
    if (request->has_stated_age) { /* see count_pairs */
      status |= wire_value_text (&client->envelope, "age_ms");
      status |= wire_value_unsigned (&client->envelope,
                                     client_age_ms (client, request));
    }
    return status;
  }
  propose.session = request->session;
  propose.sequence = request->sequence;
  /* 'first' is a sequence number of the client's current session, and means
  ** nothing in an older session. That one may still exist and have other calls
  ** in flight, so its requests acknowledge nothing. */
  if (request->session != client->session) {
    first = 1;
  }
  propose.first_unacknowledged
    = request->session == 0 ? 0
      : first < request->sequence ? first : request->sequence;
  propose.checksum = request->checksum;
  return wire_propose_encode (&client->envelope, &propose);
}

/* A retry sends what remains of the wait. */
static int encode_query (struct client *client,
                         const struct client_call *request) {
  struct wire_query query = request->query;
  if (query.wait_us != 0) {
    query.wait_us = request->wait_until > client->now
                      ? request->wait_until - client->now : 1;
  }
  return wire_query_encode (&client->envelope, &query);
}

static const char *method_of (const struct client_call *request) {
  switch (request->kind) {
    case CLIENT_PROPOSE: return "propose";
    case CLIENT_QUERY: return "query";
    case CLIENT_OPEN: return "open_session";
    case CLIENT_INVOKE: break;
  }
  return request->method;
}

/* Encodes the message without its body into client->envelope, and sets *head to
** the offset at which the body belongs. For a proposal or query, the body is
** the first element of the params array, so it follows the one-byte array
** header. */
static int encode_envelope (struct client *client,
                            const struct client_call *request,
                            size_t *head) {
  struct raft_buffer *out = &client->envelope;
  out->size = 0;
  if (wire_rpc_request_head (out, request->id,
                             method_of (request)) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  if (request->kind == CLIENT_PROPOSE || request->kind == CLIENT_QUERY) {
    *head = out->size + 1;
    return request->kind == CLIENT_PROPOSE
             ? encode_propose (client, request)
             : encode_query (client, request);
  }
  *head = out->size;
  return request->body_size == 0 ? wire_value_array (out, 0) : RAFT_OK;
}

/* The body of a proposal with a key ends with a map, which the age extends. */
static void count_pairs (const struct client_call *request, uint8_t *body) {
  struct wire_cursor cursor = { body, request->body_size, 0 };
  if (wire_cursor_skip (&cursor) == RAFT_OK && cursor.at < cursor.size) {
    body[cursor.at] = request->has_stated_age ? 0x82 : 0x81;
  }
}

int client_message_encode (struct client *client,
                           struct client_call *request,
                           struct raft_slice *message) {
  const struct raft_buffer *envelope = &client->envelope;
  size_t head = 0, size = request->body_size;
  uint8_t *body;
  int status = encode_envelope (client, request, &head);
  if (status == RAFT_OK && is_shared (request->block)) {
    struct wire_view stored = { request->block->bytes + HEAD_MAX, size };
    status = message_store (client, request, stored);
  }
  if (status != RAFT_OK) {
    return status;
  }
  raft_assert (head <= HEAD_MAX && envelope->size - head <= TAIL_MAX);
  body = request->block->bytes + HEAD_MAX;
  if (request->has_key && (request->has_stated_age || request->tries > 0)) {
    count_pairs (request, body);
  }
  memcpy (body - head, envelope->data, head);
  memcpy (body + size, envelope->data + head, envelope->size - head);
  *message = raft_slice_of (request->block, HEAD_MAX - head,
                            envelope->size + size);
  raft_block_retain (request->block);
  return RAFT_OK;
}

/* ---- lanes ------------------------------------------------------------- */

/* How many calls of each kind a client accepts and sends.
**
** The application's own calls are refused at their limit. The commands of locks
** and lines come in bursts that the application does not control, such as the
** renewals of 10,000 locks. They are queued instead, and only PACED_MAX are
** under way, which leaves room for other requests at the member. */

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

/* Called before a call leaves its list because it has finished. */
static void lane_finish (struct client *client,
                         const struct client_call *call) {
  if (is_paced (call) && !client_is_queued (call)) {
    raft_assert (client->paced > 0);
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

/* ---- ids and lists ----------------------------------------------------- */

void client_list_init (struct client_link *list) {
  list->next = list;
  list->previous = list;
}

bool client_list_is_empty (const struct client_link *list) {
  return list->next == list;
}

static void link_remove (struct client_link *link) {
  link->previous->next = link->next;
  link->next->previous = link->previous;
  client_list_init (link);
}

static void link_push (struct client_link *list, struct client_link *link) {
  link->previous = list->previous;
  link->next = list;
  list->previous->next = link;
  list->previous = link;
}

void client_request_move (struct client *client, struct client_call *request,
                          enum client_place place) {
  link_remove (&request->link);
  client->waiting_count -= request->place == CLIENT_WAITING;
  client->waiting_count += place == CLIENT_WAITING;
  request->place = place;
  if (place != CLIENT_FREE) {
    link_push (&client->lists[place], &request->link);
  }
}

void client_slots_free (struct client *client) {
  if (client->slots != client->first_slots) {
    raft_release (client->options.memory, client->slots,
                  client->slot_count * sizeof *client->slots);
  }
}

/* Ids in different slots are also in different slots of a table of twice the
** size. One slot is kept for the request that opens a session. */
int client_slots_reserve (struct client *client) {
  uint32_t count = 2 * client->slot_count;
  struct client_call **slots;
  if (client->outstanding + 1 < client->slot_count) {
    return RAFT_OK;
  }
  slots = raft_allocate_zeroed (client->options.memory, count * sizeof *slots);
  if (slots == NULL) {
    return RAFT_ENOMEM;
  }
  for (uint32_t i = 0; i < client->slot_count; i++) {
    if (client->slots[i] != NULL) {
      slots[client->slots[i]->id % count] = client->slots[i];
    }
  }
  client_slots_free (client);
  client->slots = slots;
  client->slot_count = count;
  return RAFT_OK;
}

/* Returns the next id whose place in client->slots is free. The id 0 is
** reserved for requests whose results the client ignores: close_session, and
** the status request of client_probe. */
static uint32_t next_id (struct client *client) {
  do {
    client->last_id++;
  } while (client->last_id == 0 || client->last_id == CLIENT_TRIAL_ID
           || client->last_id == CLIENT_CHECK_ID
           || client->slots[client->last_id % client->slot_count] != NULL);
  return client->last_id;
}

int client_request_start (struct client *client, struct client_call *request,
                          enum client_kind kind, struct wire_view body) {
  raft_assert (request->place == CLIENT_FREE);
  if (message_store (client, request, body) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  client_list_init (&request->link);
  client_list_init (&request->ordered);
  request->id = next_id (client);
  client->slots[request->id % client->slot_count] = request;
  request->result = (struct wire_view){ NULL, 0 };
  request->body = request->result;
  request->leader = RAFT_ID_NONE;
  request->kind = kind;
  request->session = 0;
  request->sequence = 0;
  request->deadline = RAFT_TIME_MAX;
  request->pause_until = 0;
  request->check_at = RAFT_TIME_MAX;
  request->silence_us = CLIENT_SILENCE_MAX;
  request->endpoint = CLIENT_NO_ENDPOINT;
  request->tries = 0;
  request->unresolved_tries = 0;
  request->refusal = RAFT_OK;
  request->retry_us = 0;
  client_request_move (client, request, CLIENT_WAITING);
  return RAFT_OK;
}

void client_request_renumber (struct client *client,
                              struct client_call *request) {
  client->slots[request->id % client->slot_count] = NULL;
  request->id = next_id (client);
  client->slots[request->id % client->slot_count] = request;
}

struct client_call *client_request_find (const struct client *client,
                                         uint32_t id) {
  struct client_call *request = client->slots[id % client->slot_count];
  return request != NULL && request->id == id ? request : NULL;
}

void client_finish (struct client *client, struct client_call *request,
                    int status, const char *text) {
  raft_assert (client_request_find (client, request->id) == request);
  raft_assert (status == RAFT_OK || !client_outcome_is_unknown (request)
               || !raft_error_is_refusal (status));
  link_remove (&request->ordered);
  client->slots[request->id % client->slot_count] = NULL;
  message_release (client, request);
  if (request->kind == CLIENT_OPEN) {
    client_request_move (client, request, CLIENT_FREE);
    return;
  }
  lane_finish (client, request);
  request->status = status;
  if (status != RAFT_EOVERLOADED && status != RAFT_EAPPLY_FAILED) {
    request->retry_us = 0;
  }
  request->detail.text[0] = '\0';
  if (text != NULL || status != RAFT_OK) {
    raft_fail (&request->detail, status, "%s",
               text != NULL ? text : raft_error_text (status));
  }
  client_request_move (client, request, CLIENT_FINISHED);
}

void client_ordered_clear (struct client *client) {
  while (!client_list_is_empty (&client->ordered)) {
    link_remove (client->ordered.next);
  }
}

/* ---- repeating a request ----------------------------------------------- */

raft_time client_clamp (raft_time value, raft_time lo, raft_time hi) {
  return value < lo ? lo : value > hi ? hi : value;
}

bool client_uses_session (const struct client *client,
                          const struct client_call *request) {
  return request->kind == CLIENT_PROPOSE && !client->options.no_session
         && !request->has_key;
}

bool client_may_resend (const struct client *client,
                        const struct client_call *request) {
  return request->kind != CLIENT_INVOKE
         && (request->kind != CLIENT_PROPOSE || !client->options.no_session
             || request->has_key || request->unresolved_tries == 0);
}

uint64_t client_age_ms (const struct client *client,
                        const struct client_call *request) {
  if (!request->has_key
      || (request->age_us == 0 && request->unresolved_tries == 0)) {
    return 0;
  }
  return (request->age_us + (client->now - request->aged_at)) / RAFT_MILLISECOND
         + 1;
}

bool client_accepts_any_member (const struct client_call *request) {
  return request->kind == CLIENT_QUERY
         && (request->query.read == WIRE_READ_STALE
             || request->query.read == WIRE_READ_FOLLOWER);
}

void client_retry (struct client *client, struct client_call *request,
                   raft_time pause) {
  request->pause_until = client->now + pause;
  client_request_move (client, request, CLIENT_WAITING);
}

/* ---- calls that end without a response --------------------------------- */

/* The errors of calls that end without a response.
**
** The error message lists why each endpoint did not answer. A proposal's
** outcome is reported as unknown only if one of its attempts was neither
** answered nor refused. All other outcomes are known: a query changes nothing,
** and a command that all members refused was not applied. */

bool client_outcome_is_unknown (const struct client_call *request) {
  return request->kind == CLIENT_PROPOSE && request->unresolved_tries > 0;
}

/* ---- describing why endpoints failed ----------------------------------- */

static const char *reason_of (const struct client_endpoint *at) {
  if (at->reason != NULL) {
    return at->reason;
  }
  return at->state == ENDPOINT_IDLE ? "not tried" : "no response";
}

/* Writes the separator 'mark', the endpoint's address and the reason for its
** failure to 'text'. Returns false if they did not fit. */
static bool describe_one (char *text, size_t size,
                          const struct client_endpoint *at, const char *mark) {
  int length = snprintf (text, size, "%s%s%s: %s", mark,
                         at->failed_to_connect ? "cannot connect to " : "",
                         at->address, reason_of (at));
  return length >= 0 && (size_t)length < size;
}

/* Appends the state of each endpoint, as many as fit: "cannot connect to a:1:
** connection refused; b:1: not the leader". */
static void describe (const struct client *client,
                      const struct client_call *request, char *text,
                      size_t size) {
  static const char more[] = "; and others";
  size_t used = strlen (text);
  unsigned i;
  if (request->kind == CLIENT_INVOKE) {
    (void)describe_one (text + used, size - used,
                        &client->endpoints[request->endpoint], "");
    return;
  }
  for (i = 0; i < client->endpoint_count; i++) {
    if (!describe_one (text + used, size - used - sizeof more,
                       &client->endpoints[i], i == 0 ? "" : "; ")) {
      (void)snprintf (text + used, size - used, "%s", more);
      return;
    }
    used += strlen (text + used);
  }
}

static void finish (struct client *client, struct client_call *request,
                    int status, const char *what) {
  struct raft_detail detail;
  (void)raft_fail (&detail, status, "%s", what);
  describe (client, request, detail.text, sizeof detail.text);
  client_finish (client, request, status, detail.text);
}

/* ---- failing calls ----------------------------------------------------- */

static bool is_anyone_reached (const struct client *client) {
  unsigned i;
  for (i = 0; i < client->endpoint_count; i++) {
    /* The client may have just closed a connection, to try another member. */
    if (client->endpoints[i].state == ENDPOINT_CONNECTED
        || client->endpoints[i].reason == client->endpoints[i].redirect
        || client->endpoints[i].reason == raft_error_text (RAFT_ENOT_LEADER)) {
      return true;
    }
  }
  return false;
}

/* Returns whether a member is still working on the open_session request. Any
** data received since that request was sent, such as a keep-alive, shows that
** the member is alive. */
static bool is_opening_slow (const struct client *client) {
  const struct client_call *open = &client->open;
  return open->place == CLIENT_SENT
         && client->endpoints[open->endpoint].last_received > open->sent_at;
}

/* Returns whether a member was still working on the request when its deadline
** passed. The call then fails with a timeout, not with the error of an earlier,
** refused attempt. */
static bool is_slow (const struct client *client,
                     const struct client_call *request) {
  if (request->place == CLIENT_SENT) {
    return client->now - request->sent_at >= CLIENT_SLOW_US;
  }
  if (request->kind == CLIENT_INVOKE) { /* behind a check without a response */
    const struct client_endpoint *at = &client->endpoints[request->endpoint];
    return !client_is_given (client, request->endpoint) && at->status_due != 0
           && at->cluster[0] == '\0';
  }
  return client_uses_session (client, request) && request->session == 0
         && is_opening_slow (client);
}

/* Returns why a certificate was refused, if that is all that the request has
** met at the endpoints that it could reach. Otherwise returns NULL. An attempt
** that was just sent to such an endpoint is about to be refused too. */
static const char *denial_of (const struct client *client,
                              const struct client_call *request) {
  bool is_doomed = request->place == CLIENT_SENT
                   && client->endpoints[request->endpoint].denial != NULL;
  const char *denial = NULL;
  if (request->kind == CLIENT_INVOKE
      || request->unresolved_tries > (is_doomed ? 1u : 0u)) {
    return NULL;
  }
  for (unsigned i = 0; denial == NULL && i < client->endpoint_count; i++) {
    denial = client->endpoints[i].denial;
  }
  return denial;
}

/* Returns whether the latest redirect named a leader. While a proposal waits
** for its session, the open_session request gets the redirects. */
static bool is_leader_named (const struct client *client,
                             const struct client_call *request) {
  if (client_uses_session (client, request) && request->session == 0) {
    return client->open.leader != RAFT_ID_NONE;
  }
  return request->leader != RAFT_ID_NONE;
}

void client_expire (struct client *client, struct client_call *request) {
  if (client_outcome_is_unknown (request)) {
    client_finish (client, request, RAFT_ETIMEOUT, NULL);
  } else if (client_is_queued (request)) {
    finish (client, request, RAFT_EOVERLOADED,
            "earlier calls of this client were in flight until the deadline, "
            "nothing was sent: ");
  } else if (is_slow (client, request)) {
    finish (client, request, RAFT_ETIMEOUT,
            "the deadline passed before a response arrived: ");
  } else if (request->refusal == RAFT_EOVERLOADED) {
    finish (client, request, RAFT_EOVERLOADED,
            "the members were overloaded until the deadline, nothing was "
            "applied: ");
  } else if (request->refusal == RAFT_EBUSY) {
    finish (client, request, RAFT_EBUSY,
            "leadership was being transferred until the deadline, nothing was "
            "applied: ");
  } else if (request->refusal == RAFT_ENOT_LEADER
             && is_anyone_reached (client)) {
    finish (client, request, RAFT_ENOT_LEADER,
            is_leader_named (client, request)
              ? "the leader was not reached, nothing was applied: "
              : "no leader is known, nothing was applied: ");
  } else if (denial_of (client, request) != NULL) {
    client_finish (client, request, RAFT_EDENIED, denial_of (client, request));
  } else if (request->unresolved_tries > 0) {
    finish (client, request, RAFT_ETIMEOUT,
            "the deadline passed before a response arrived: ");
  } else {
    finish (client, request, RAFT_EUNREACHABLE,
            "no member could be reached in time, nothing was sent: ");
  }
}

void client_unreachable (struct client *client,
                         struct client_call *request) {
  finish (client, request, RAFT_EUNREACHABLE, "");
}

void client_refused (struct client *client, struct client_call *request,
                     int refusal, raft_time retry_us) {
  struct client_call *other = client_first (client, CLIENT_WAITING);
  raft_assert (request->unresolved_tries > 0);
  request->unresolved_tries--;
  request->refusal = refusal;
  request->retry_us = retry_us;
  for (; request->kind == CLIENT_OPEN && other != NULL;
       other = client_next (client, other)) {
    if (client_uses_session (client, other) && other->session == 0) {
      /* This proposal was waiting for the session that the member refused to
      ** open. */
      other->refusal = refusal;
      other->retry_us = retry_us;
    }
  }
}

void client_lose_sent (struct client *client, unsigned endpoint) {
  struct client_call *request = client_first (client, CLIENT_SENT);
  while (request != NULL) {
    struct client_call *next = client_next (client, request);
    if (request->endpoint == endpoint) {
      if (client_may_resend (client, request)) {
        client_retry (client, request, 0);
      } else if (request->kind == CLIENT_INVOKE) {
        client_unreachable (client, request);
      } else {
        client_finish (client, request, RAFT_EUNKNOWN,
                       "the connection was closed before a response arrived");
      }
    }
    request = next;
  }
}
