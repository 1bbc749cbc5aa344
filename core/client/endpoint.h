/* SPDX-License-Identifier: MIT
**
** endpoint.h - a client's connection to one member. For this directory only. */

#ifndef RAFT_CLIENT_ENDPOINT_H
#define RAFT_CLIENT_ENDPOINT_H

#include "client/client.h"
#include "client/learned.h"
#include "wire/configuration.h"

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
  /* An endpoint that stopped responding is avoided until this time
  ** (target.c). */
  raft_time silent_until;
  raft_time overloaded_at; /* when it last said that it is overloaded */
  bool is_probing; /* client_probe began the latest connection attempt */
  bool is_in_round;      /* see learned.h */
  char cluster[CLIENT_CLUSTER_SIZE]; /* on this connection; empty: unknown */
  bool has_answered;     /* a call, on this connection */
  raft_time status_due;  /* when a call may bring a status request again */
  /* On this connection (forward.h): the leader for which a check is pending,
  ** and the one in whose place the member was asked to serve. */
  raft_id checked, forwards_to;
  raft_time checked_at;
  raft_time check_us; /* the time for the latest check; 0: it was answered */
  bool is_leaving; /* the connection gets no more calls, and is then closed */
};

/* The search for an endpoint that serves (target.c). */
struct client_search {
  unsigned next;         /* the endpoint to try next in the round */
  unsigned tries;        /* since the last success */
  raft_time round_until;
  unsigned position;     /* in client->newest, after the round */
};

#endif
