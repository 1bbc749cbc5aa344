/* SPDX-License-Identifier: MIT
**
** places.h - the limit on the connections of clients.
**
** A client needs a "place" to be served. If none is free, the "pooled"
** connection that has been idle longest gives way. Those are the connections of
** HTTP and of raft.plain, which are checked before they are used again. Other
** clients would send their next command into the closed connection, and without
** a session they could not repeat it.
**
** A client that has given way must be able to return, for example to renew a
** lock, even if waiting queries have since filled all places. So there are a
** few spare places for pooled connections, in which no query may wait.
**
** Other clients, such as the command line, have a few guest places for the same
** purpose. There they give way like pooled ones, or the first would stay for
** ever. The two kinds are apart, so that neither crowds the other out.
**
** A client without a place stays a new connection (admission.h), and its
** requests are refused. Only health checks, metrics and a client's check of the
** cluster need no place.
**
** Under overload, an HTTP connection whose caller seems to have left gives way
** too, although it may be half-closed and still wait for its response.
**
** Invariant: any other connection gives way only if the client's host has
**            received the response to each request that the member has seen. A
**            request that is still on its way is never executed. */

#ifndef RAFT_UV_INCOMING_PLACES_H
#define RAFT_UV_INCOMING_PLACES_H

#include "base/types.h"

enum real_place {
  REAL_PLACE_NONE,
  REAL_PLACE_REGULAR,
  REAL_PLACE_SPARE,
  REAL_PLACE_GUEST
};

/* The places of one kind. An HTTP client takes several descriptors, so these
** may run out first. */
struct real_places {
  uint64_t count, count_most;
  uint64_t descriptors, descriptors_most;
  /* No connection was idle at the last search, so there is no other search
  ** before this time of uv_now. */
  uint64_t search_at_ms;
};

struct real_clients {
  struct real_places regular, spare, guest;
  /* For the status: */
  uint64_t displaced; /* idle connections that have given way */
  uint64_t busy;      /* regular places that would not give way */
  uint64_t limit;     /* regular places for which descriptors suffice */
};

#endif
