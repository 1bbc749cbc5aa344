/* SPDX-License-Identifier: MIT
**
** bridge.h - the interface between the member's thread and the HTTP thread. */

#ifndef RAFT_UV_HTTP_BRIDGE_H
#define RAFT_UV_HTTP_BRIDGE_H

#include <stdatomic.h>

#include "uv/http/events.h"
#include "uv/http/queue.h"
#include "uv/server.h"

struct http_bridge;
struct http_daemon;

/* Smaller answers do not count towards http_unread_bytes (server/unsent.h). */
#define HTTP_LARGE_BYTES (32 * RAFT_KIB)
/* The answers in the queue, and the responses, may each take this much even if
** the host reports no spare memory. */
#define HTTP_GRANTED_BYTES (32 * RAFT_MIB)
/* Beyond that, the spare memory is measured at this interval. */
#define HTTP_MEASURE_NS (5 * 1000 * 1000)
/* With less spare memory than this: */
#define HTTP_DEFER_BYTES (96 * RAFT_MIB) /* queries with large answers wait */
#define HTTP_EVICT_BYTES (64 * RAFT_MIB) /* the oldest responses are dropped */
#define HTTP_DROP_BYTES (32 * RAFT_MIB)  /* no large answer enters the queue */

/* An HTTP connection as both threads see it. The struct is valid from the
** HTTP_OPEN message until the HTTP_RELEASE message (queue.h). */
struct http_link {
  /* Set before HTTP_OPEN: */
  /* A socket that carries plain HTTP, even if the client uses TLS (bridge.c).
  ** The HTTP thread closes it. */
  int descriptor;
  struct raft_client client;
  bool has_tls;
  bool is_at_http_port;
  char address[WIRE_ADDRESS_MAX]; /* this member's, which may have moved */
  /* Used by the member's thread: */
  struct http_message open, gone;
  /* Used by the HTTP thread: */
  struct http_message end, done, release;
  struct http_connection *connection; /* NULL: closed */
  bool has_ended; /* 'end' has been sent */
  bool is_gone;
  /* Set by the HTTP thread, and read by the member's: the last response is
  ** written, and the next request has not begun. */
  atomic_bool is_idle;
  /* Likewise: others wait for the memory of this connection's response. */
  atomic_bool must_read;
};

/* What changes while the HTTP thread runs. */
struct http_shared {
  atomic_size_t queued_bytes; /* large answers on the way to the HTTP thread */
  atomic_bool is_overloaded;  /* set by the member's thread */
};

/* What the HTTP thread needs from the member's thread. These fields do not
** change while the HTTP thread runs. */
struct http_context {
  const struct real_server_options *options;
  struct http_events *events;
  struct http_queue *to_member;
  struct http_shared *shared;
  char address[WIRE_ADDRESS_MAX]; /* this member's, at the first connection */
  char cluster[17];               /* the id, as the status shows it */
};

/* ---- bridge.c ----------------------------------------------------------- */
/* Creates the bridge, which passes connections to the HTTP thread, and passes
** that thread's RPC requests to the member. Sets server->http_handler. Returns
** NULL if memory runs out. */
struct http_bridge *http_bridge_new (struct real_server *server,
                                     struct http_events *events);
/* See real_http_flush, real_http_close and real_http_free in http.h. */
void http_bridge_flush (struct http_bridge *bridge);
void http_bridge_close (struct http_bridge *bridge);
void http_bridge_free (struct http_bridge *bridge);

/* ---- daemon.c ----------------------------------------------------------- */
/* Starts the HTTP thread. NULL: out of memory or descriptors. */
struct http_daemon *http_daemon_start (const struct http_context *context);
struct http_queue *http_daemon_queue (struct http_daemon *daemon);
/* Waits until the HTTP thread has handled all queued messages and has ended,
** then frees 'daemon'. */
void http_daemon_stop (struct http_daemon *daemon);

#endif
