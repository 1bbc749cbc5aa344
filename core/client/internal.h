/* SPDX-License-Identifier: MIT
**
** internal.h - the internal structs and functions of a client.
**
**   propose, query ─► waiting ──────► sent ─► finished ─► done
**                        ▲   endpoint   │
**                        └── not_leader, overloaded, timeout, disconnected
**
** Functions that handle an event only move requests between lists. At the end
** of each event, client_leave sends waiting requests and then completes
** finished ones. Completion comes last because the application may do anything
** in the callback 'done', including freeing the client.
**
** Paced and urgent proposals are "queued" before they are waiting (call.c).
**
** A "request" is either a call that the application has started, or the
** client's own call that opens a session. An "endpoint" is a member's address
** and the connection to it.
**
** Invariant: a request is in exactly one list until it completes. Each request
** gets a new id, so that late responses to an earlier request are
** recognised. */

#ifndef RAFT_CLIENT_INTERNAL_H
#define RAFT_CLIENT_INTERNAL_H

#include "base/panic.h"
#include "client/client.h"
#include "client/endpoint.h"
#include "client/timeout.h"

static inline bool client_is_queued (const struct client_call *call) {
  return call->place == CLIENT_QUEUED || call->place == CLIENT_QUEUED_URGENT;
}

#define CLIENT_PLAIN_MAX 1024 /* the limit of CLIENT_LANE_PLAIN */
/* The first number of slots: for those calls, and a request that opens a
** session. */
#define CLIENT_SLOTS (CLIENT_PLAIN_MAX + 1)

/* The cancelled calls that one endpoint has yet to hear of (cancel.c). */
struct client_cancels {
  unsigned endpoint;
  unsigned count;
  uint32_t ids[WIRE_CANCEL_MAX];
};

struct client {
  struct client_options options;
  unsigned depth;
  bool closing;
  bool *freed;
  raft_time now;
  raft_time dial_us;      /* timeout for connecting; 0: not determined yet */
  /* The unfinished requests, indexed by their id modulo 'slot_count'. This
  ** points to 'first_slots' until those are too few. */
  struct client_call **slots;
  uint32_t slot_count;
  struct client_call *first_slots[CLIENT_SLOTS];
  uint32_t last_id;
  unsigned outstanding;   /* number of calls not yet completed */
  unsigned in_lane[CLIENT_LANES]; /* the same, by lane */
  unsigned waiting_count; /* the length of the waiting list */
  bool is_send_due;       /* sending is left to client_on_time (client.c) */
  unsigned paced;         /* paced and urgent calls that are waiting or sent */
  struct client_cancels cancels;
  struct client_link lists[CLIENT_FINISHED + 1]; /* indexed by 'place' */
  /* The session's unanswered proposals, sorted by sequence number. */
  struct client_link ordered;
  struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
  unsigned endpoint_count;
  /* All endpoints. The first is the one that a member has named last. */
  uint8_t newest[CLIENT_ENDPOINTS_MAX];
  char cluster[CLIENT_CLUSTER_SIZE]; /* last met at a given address */
  unsigned target;        /* the probable leader, or CLIENT_NO_ENDPOINT */
  struct client_search for_target;
  unsigned hops;          /* redirects followed to reach 'target' */
  struct client_forward forward;
  /* By kind of call: the first refusal since the last success, or 0. */
  raft_time refused_at[CLIENT_WRITES + 1];
  raft_time left_at;      /* when it last left a refusing or slow member */
  /* the endpoint for reads that any member can answer */
  unsigned reader;
  struct client_search for_reader;
  struct client_trial trial;
  raft_time return_at;    /* when 'reader' may become the first one again */
  uint64_t session;       /* 0: none */
  uint64_t next_sequence;
  /* The name under which the latest command with a key was sent (port_dial),
  ** and when that last changed. */
  uint64_t own_name;
  raft_time renamed_at;
  /* The request that opens the session. Its 'place' is CLIENT_FREE while no
  ** session is being opened. */
  struct client_call open;
  raft_time sent_due;     /* no sent request has a timeout before this time */
  /* scratch buffer for encoding a request without its body (call.c) */
  struct raft_buffer envelope;
  struct raft_buffer result;
  unsigned spare_count;
  /* Message buffers of finished requests, kept for reuse. */
  struct raft_block *spare[CLIENT_SLOTS];
};

/* Returns whether an address was given, and not learned. At a learned one, a
** new connection must show its cluster before it is used. */
static inline bool client_is_given (const struct client *client,
                                    unsigned endpoint) {
  return client->options.is_own ? endpoint == 0
                                : endpoint < client->options.address_count;
}

/* ---- call.c: slots and lists -------------------------------------------- */
void client_list_init (struct client_link *list);
bool client_list_is_empty (const struct client_link *list);
/* Makes sure that there are slots for one more call. Errors: RAFT_ENOMEM. */
int client_slots_reserve (struct client *client);
void client_slots_free (struct client *client);
/* Copies 'body' into the request and adds the request to the waiting list.
** Errors: RAFT_ENOMEM. */
int client_request_start (struct client *client, struct client_call *request,
                          enum client_kind kind, struct wire_view body);
/* Moves a request to the end of the waiting, sent or finished list, as selected
** by 'place'. With CLIENT_FREE, the request is only removed from its current
** list. */
void client_request_move (struct client *client, struct client_call *request,
                          enum client_place place);

/* Returns the request after 'link', or NULL at the end of 'list'. */
static inline struct client_call *client_after (
  const struct client_link *list, const struct client_link *link) {
  if (link->next == list) {
    return NULL;
  }
  return (void *)((char *)link->next - offsetof (struct client_call, link));
}

static inline struct client_call *client_first (const struct client *client,
                                                enum client_place place) {
  return client_after (&client->lists[place], &client->lists[place]);
}

/* Returns the next request of the same list, or NULL. */
static inline struct client_call *client_next (
  const struct client *client, const struct client_call *request) {
  return client_after (&client->lists[request->place], &request->link);
}

/* Gives the request a new id, so that responses to its earlier attempts are
** ignored. */
void client_request_renumber (struct client *client,
                              struct client_call *request);
/* Returns the request with this id, or NULL if it is finished. */
struct client_call *client_request_find (const struct client *client,
                                         uint32_t id);
/* Sets the result of a request. Its 'done' callback is called later, by
** client_leave. 'text' may be NULL to use the description of 'status'. */
void client_finish (struct client *client, struct client_call *request,
                    int status, const char *text);
/* Empties the list of the session's unanswered proposals. Called when the
** session has expired. */
void client_ordered_clear (struct client *client);
raft_time client_clamp (raft_time value, raft_time lo, raft_time hi);
/* Puts a request back into the waiting list, for at least 'pause'. */
void client_retry (struct client *client, struct client_call *request,
                   raft_time pause);
/* Returns whether any member can answer this request. */
bool client_accepts_any_member (const struct client_call *request);
/* Returns whether this request is a proposal that is sent in a session. */
bool client_uses_session (const struct client *client,
                          const struct client_call *request);
/* Returns the time since the first attempt of a proposal with a key that may
** have been applied, rounded up. Returns 0 if there is no such attempt. */
uint64_t client_age_ms (const struct client *client,
                        const struct client_call *request);
/* Returns whether it is safe to send this request again. */
bool client_may_resend (const struct client *client,
                        const struct client_call *request);

/* ---- call.c: the bytes of a request ------------------------------------ */
/* Sets *message to the bytes of the next attempt. The caller owns the
** reference. Errors: RAFT_ENOMEM. */
int client_message_encode (struct client *client,
                           struct client_call *request,
                           struct raft_slice *message);
/* Returns the command, query or params of a request that has not finished. */
struct wire_view client_message_body (const struct client_call *request);

/* ---- endpoint.c: choice of the endpoint -------------------------------- */
/* Returns the connected endpoint for requests to the leader. Returns
** CLIENT_NO_ENDPOINT while the client is connecting, or waiting to reconnect
** after a failure. */
unsigned client_target (struct client *client);
/* Like client_target, for requests that any member can answer. */
unsigned client_reader (struct client *client);
/* Stops using this endpoint for requests that any member can answer. */
void client_reader_drop (struct client *client, unsigned endpoint);
/* Like client_reader_drop, after a read has waited there in vain for 'lost_us'.
** The client does not soon return to that endpoint by preference. */
void client_reader_avoid (struct client *client, unsigned endpoint,
                          raft_time lost_us);
/* Starts to connect to an idle endpoint, unless the pause after its last
** failure is still running. Returns whether the endpoint is already
** connected. */
bool client_dial (struct client *client, unsigned endpoint);
/* Connects in the background to an endpoint that has stopped responding, and
** asks for its status. Any response shows that the endpoint can be used
** again. */
void client_probe (struct client *client, unsigned endpoint);
void client_endpoint_connected (struct client *client, unsigned endpoint);
/* Records that the endpoint has failed. The client prefers other endpoints for
** a while. */
void client_endpoint_failed (struct client *client, unsigned endpoint,
                             const char *reason);
void client_endpoint_succeeded (struct client *client, unsigned endpoint);
/* Calls port_dial.skip_address, if the runtime has it. */
bool client_skip_address (struct client *client, unsigned endpoint);
void client_endpoints_on_time (struct client *client);
raft_time client_endpoints_deadline (const struct client *client);
raft_time client_pause (struct client *client, unsigned tries);
raft_time client_pause_hinted (struct client *client, unsigned tries,
                               raft_time hint);
/* Closes the connection to a failed endpoint, and retries its requests. */
void client_hang_up (struct client *client, unsigned endpoint,
                     const char *reason);
/* Closes a connection without blaming the endpoint, and retries its
** requests. */
void client_reconnect (struct client *client, unsigned endpoint);
/* Sends a copy of client->envelope. Returns false if memory runs out. */
bool client_send_envelope (struct client *client, unsigned endpoint);

/* ---- send.c ----------------------------------------------------------- */
/* Sends all waiting requests that can be sent. */
void client_send_waiting (struct client *client);

/* ---- call.c: calls that end without a response ------------------------- */
/* Returns whether the request is a proposal that may have been applied already
** or may still be applied. */
bool client_outcome_is_unknown (const struct client_call *request);
/* Records that a member refused the last attempt, which means that this attempt
** was not applied and never will be. */
void client_refused (struct client *client, struct client_call *request,
                     int refusal, raft_time retry_us);
/* Finishes a request whose deadline has passed. */
void client_expire (struct client *client, struct client_call *request);
/* Finishes a request because the only endpoint it may use is unreachable. */
void client_unreachable (struct client *client, struct client_call *request);
/* Retries or fails each request that was awaiting a response on the lost
** connection to 'endpoint'. */
void client_lose_sent (struct client *client, unsigned endpoint);

/* ---- answer.c --------------------------------------------------------- */
void client_on_answer (struct client *client, unsigned endpoint,
                       const struct wire_rpc *rpc);

/* ---- endpoint.c: learned addresses ------------------------------------- */
/* Returns the endpoint with this address, which becomes the newest. In a full
** table, it replaces the oldest learned one. Returns CLIENT_NO_ENDPOINT if the
** address is invalid, or if all endpoints are in use. */
unsigned client_learn (struct client *client, struct wire_view address);
/* Called when a call is sent. Asks for the status if the client needs it. */
void client_maybe_ask_status (struct client *client, unsigned endpoint);
void client_on_status (struct client *client, unsigned endpoint,
                       const struct wire_rpc *rpc);
/* Called when a connection ends. A member hangs up after its first answer to a
** client without a certificate. If that was the denial of the status, the calls
** behind that request get it too (answer.c). */
void client_pass_on_denial (struct client *client, unsigned endpoint);
/* Called when a member answers a call. At a given address, the member's cluster
** becomes that of the client. */
void client_meet (struct client *client, unsigned endpoint);

/* ---- endpoint.c: a follower in the place of an unreachable leader ------ */
/* Called when the endpoint 'follower' redirects to the endpoint 'leader'. */
void client_forward_on_redirect (struct client *client, unsigned follower,
                                 unsigned leader, raft_id member);
/* Returns when client_forward_maybe_check must be called, or RAFT_TIME_MAX. */
raft_time client_forward_deadline (const struct client *client);
void client_forward_maybe_check (struct client *client);
void client_forward_on_check (struct client *client, unsigned endpoint,
                              const struct wire_rpc *rpc);
/* Called when a request that needs the leader has succeeded. */
void client_forward_on_success (struct client *client, unsigned endpoint);
/* Forgets the leader, and lets all followers redirect again. */
void client_forward_end (struct client *client);

/* ---- endpoint.c: leaving a connection that fails one kind of call ------ */
unsigned client_kind_of (const struct client_call *request);
void client_on_served (struct client *client, unsigned kind);
/* Called when the member at this endpoint cannot serve this kind of call. */
void client_on_unserved (struct client *client, unsigned endpoint,
                         unsigned kind);
void client_on_slow (struct client *client, unsigned endpoint);
/* Closes or parks a silent connection. Returns false if it has to stay. */
bool client_leave_silent (struct client *client, unsigned endpoint);
/* Closes the parked connections that no call needs any more. */
void client_close_parked (struct client *client);

/* ---- endpoint.c: moving reads away from a slow member ------------------ */
/* Called when a member says that it is slow. */
void client_trial_on_hint (struct client *client, unsigned endpoint);
/* Called when a read that any member can answer has been sent. */
void client_trial_on_read (struct client *client,
                           const struct client_call *read);
void client_trial_on_answer (struct client *client, unsigned endpoint,
                             const struct wire_rpc *rpc);

/* ---- call.c: lanes ----------------------------------------------------- */
/* Counts a call that was just started, and queues it if its lane is paced. */
void client_lane_enter (struct client *client, struct client_call *call);
/* Moves queued calls to the waiting list while there is room. */
void client_lanes_advance (struct client *client);

/* ---- denied.c ---------------------------------------------------------- */
/* Handles a connection that ended because a certificate was refused. Implements
** client_on_denied. */
void client_deny (struct client *client, unsigned endpoint, const char *reason);

/* ---- cancel.c ---------------------------------------------------------- */
/* Called before a call is cancelled or times out. */
void client_cancels_add (struct client *client, const struct client_call *call);
/* Tells the member of the cancelled calls. */
void client_cancels_send (struct client *client);
/* Called before the client hangs up. It cancels the commands in flight there,
** which it could not do later. They are sent again, or end as unknown. */
void client_cancels_on_leave (struct client *client, unsigned endpoint);

#endif
