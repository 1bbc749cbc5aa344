/* SPDX-License-Identifier: MIT
**
** unsent.h - limits the memory of large responses that clients have yet to
** read.
**
** While these responses fill http_unread_bytes, or most of the spare memory
** (bridge.h), a further large answer to a query is discarded, and the query is
** "deferred": it is repeated once there is room.
** If a deferred query finds no room, or twice the limit is taken, the member's
** thread closes the connections whose clients read nothing
** (incoming/connection.c).
**
** The answer to a command cannot be had again, so it is kept. If memory is
** about to run out, the oldest responses are evicted for it.
**
** Deferred queries keep their order, because one program may read many
** connections in turn. But once a client has failed to read, others are likely
** to do so too. Then the newest query goes first, so that it does not wait for
** all of them. */

#ifndef RAFT_UV_HTTP_SERVER_UNSENT_H
#define RAFT_UV_HTTP_SERVER_UNSENT_H

#include "base/types.h"

struct http_connection;
struct http_daemon;

/* The part of one connection. */
struct http_unsent {
  size_t counted;    /* bytes of a large response, or reserved for one */
  size_t wanted;     /* size of the discarded answer; 0: not deferred */
  uint64_t since_ms; /* when the query was deferred or repeated */
};

struct http_unsent_total {
  size_t bytes;
  unsigned deferred; /* connections */
  uint64_t moved_ms; /* when a large response was last completed */
  bool is_newest_first;
  /* By the latest measurement of the spare memory: the 'bytes' at which queries
  ** are deferred, and at which responses are evicted. */
  uint64_t room, ceiling, measured_ns;
  uint64_t untrimmed; /* bytes counted or released since os_trim_memory */
};

/* Records that the connection holds a response of 'size' bytes, or 0 for none,
** and has no deferred query. */
void http_unsent_count (struct http_connection *connection, size_t size);
bool http_unsent_has_room (const struct http_connection *connection,
                           size_t size);
/* Defers the pending query, whose answer of 'size' bytes is discarded. */
void http_unsent_defer (struct http_connection *connection, size_t size);
/* Repeats the deferred queries for which there is room now. */
void http_unsent_resume (struct http_daemon *daemon);
/* Closes the connections with the oldest responses while memory is about to run
** out. The newest response stays. Returns false if there is enough memory. */
bool http_unsent_evict (struct http_daemon *daemon);
/* Updates link->must_read. Call it regularly for each connection. */
void http_unsent_check (struct http_connection *connection);
/* Called when the connection fails or is cut, whatever it has sent. */
void http_unsent_on_abort (struct http_connection *connection);

#endif
