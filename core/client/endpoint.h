/* SPDX-License-Identifier: MIT
**
** endpoint.h - a client's connection to one member. For this directory only. */

#ifndef RAFT_CLIENT_ENDPOINT_H
#define RAFT_CLIENT_ENDPOINT_H

#include "client/client.h"
#include "wire/configuration.h"

/* The addresses that a client has learned from members.
**
** The "round" is the addresses that the client was given. For a member's own
** client, it is the present members. Any other address may have lost its host,
** or belong to another cluster by now.
**
** Rule: at a learned address, the client sends calls only to the cluster that
**       it last met at a given address. */

/* The status_due of a connection on which the member has denied the status. */
#define CLIENT_STATUS_DENIED RAFT_TIME_MAX

/* The timeout for connecting. TCP, TLS and the greeting need a round trip each,
** so the timeout grows up to CLIENT_DIAL_MAX_US if the latency to the cluster
** is high. */
#define CLIENT_DIAL_US RAFT_SECOND
#define CLIENT_DIAL_MAX_US (2 * RAFT_SECOND)
/* The pause at an address that keeps accepting and closing connections. */
#define CLIENT_CLOSED_US (300 * RAFT_MILLISECOND)
/* maximum number of times that the pause between retries is doubled */
#define CLIENT_DOUBLINGS 5
/* Replaces CLIENT_DOUBLINGS for retries after "not leader". It is lower because
** a new leader is usually elected soon. */
#define CLIENT_ELECTION_DOUBLINGS 1
#define CLIENT_HOPS 3 /* maximum number of consecutive redirects */
#define CLIENT_NO_ENDPOINT CLIENT_ENDPOINTS_MAX

enum client_endpoint_state { ENDPOINT_IDLE, ENDPOINT_DIALLING,
                             ENDPOINT_CONNECTED };

struct client_endpoint {
  char address[WIRE_ADDRESS_MAX];
  raft_id member;        /* RAFT_ID_NONE: unknown */
  enum client_endpoint_state state;
  unsigned failures;     /* consecutive failures */
  raft_time pause_until; /* other endpoints are preferred until this time */
  raft_time dial_until;  /* when the connection attempt times out */
  raft_time dialled_at;
  raft_time connect_us;  /* how long connecting took: about one round trip */
  raft_time last_received; /* when the connection last showed activity */
  raft_time asked_at;    /* when the first request since then was sent */
  raft_time patience_us; /* no shorter silence ends this connection */
  bool is_heard;         /* a message has arrived on this connection */
  /* A string constant, 'refusal' or 'redirect', which describes why the last
  ** request to this endpoint failed. NULL if that request succeeded, or if no
  ** request was sent yet. */
  const char *reason;
  char refusal[128];      /* the member's text of 'overloaded' or 'denied' */
  char redirect[128];     /* likewise of 'not_leader' */
  const char *denial;     /* equals 'reason' if a certificate was refused */
  /* True if 'reason' describes a failed connection attempt. */
  bool failed_to_connect;
  /* An endpoint that stopped responding is avoided until this time. */
  raft_time silent_until;
  raft_time overloaded_at; /* when it last said that it is overloaded */
  bool is_probing; /* client_probe began the latest connection attempt */
  bool is_in_round;      /* see "round" above */
  char cluster[CLIENT_CLUSTER_SIZE]; /* on this connection; empty: unknown */
  bool has_answered;     /* a call, on this connection */
  raft_time status_due;  /* when a call may bring a status request again */
  /* On this connection: the leader for which a check is pending,
  ** and the one in whose place the member was asked to serve. */
  raft_id checked, forwards_to;
  raft_time checked_at;
  raft_time check_us; /* the time for the latest check; 0: it was answered */
  bool is_leaving; /* the connection gets no more calls, and is then closed */
};

/* The search for an endpoint that serves. */
struct client_search {
  unsigned next;         /* the endpoint to try next in the round */
  unsigned tries;        /* since the last success */
  raft_time round_until;
  unsigned position;     /* in client->newest, after the round */
};

/* Moves follower reads and stale reads away from a slow member.
**
** A slow member answers as usual, but first sends the hint [2, "alive",
** ["slow"]]. Along with its next read, the client then sends a "trial" to
** another member: a follower read without a query. Reads move there if the
** trial succeeds quickly and without that hint.
**
** Rule: no call depends on a trial. So no read fails or moves if the other
**       members are unreachable, distant, cut off or slow too. */

#define CLIENT_TRIAL_ID UINT32_MAX /* no call has this id */

struct client_trial {
  unsigned endpoint; /* of the latest trial */
  bool is_due;       /* the next read sends it */
  raft_time until;   /* its answer counts before this time */
  raft_time next_at; /* hints start no other trial before this time */
};

/* Leaves a connection that fails one kind of call.
** docs/reference/protocol.md has the rule, in "When to connect again".
**
** If calls still need that connection, it is "parked": it moves with them to an
** endpoint that gets no new calls, and is closed after the last of them. */

/* A kind of call is an enum wire_read, or this. */
#define CLIENT_WRITES (WIRE_READ_FOLLOWER + 1)

/* Lets a follower serve in the place of an unreachable leader.
**
** If a redirect names a leader that the client fails to reach, the client sends
** the follower a follower read without a query. If that succeeds, the client
** sends the notification [2, "forward", [leader]], and goes on with its search.
** The follower serves it when it comes back. The client then dials the leader
** now and then, in the background.
**
** Rule: the client asks only after that read has shown that the leader lives.
**       A command that is forwarded to a dead leader has an unknown outcome.
** Rule: on the return to the leader, no command overtakes an earlier one. */

#define CLIENT_CHECK_ID (UINT32_MAX - 1) /* of that read; no call has it */

/* The latest redirect, until a member serves without forwarding. */
struct client_forward {
  unsigned leader;    /* its endpoint, or CLIENT_NO_ENDPOINT */
  raft_id member;     /* the leader's id */
  unsigned follower;  /* CLIENT_NO_ENDPOINT once it has been asked */
  raft_time probe_at; /* when the leader is dialled again */
};

#endif
