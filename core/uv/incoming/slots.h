/* SPDX-License-Identifier: MIT
**
** slots.h - the limit on the connections of clients.
**
** A client needs a "slot" to be served. If none is free, the "pooled"
** connection that has been idle longest gives way. Those are the connections of
** HTTP and of raft.plain, which are checked before they are used again. Other
** clients would send their next command into the closed connection, and without
** a session they could not repeat it.
**
** A client that has given way must be able to return, for example to renew a
** lock, even if waiting queries have since filled all slots. So there are a
** few spare slots for pooled connections, in which no query may wait.
**
** Other clients, such as the command line, have a few guest slots for the same
** purpose. There they give way like pooled ones, or the first would stay for
** ever. The two kinds are apart, so that neither crowds the other out.
**
** A client without a slot stays a new connection (admission.h), and its
** requests are refused. Only health checks, metrics and a client's check of the
** cluster need no slot.
**
** Under overload, an HTTP connection whose caller seems to have left gives way
** too, although it may be half-closed and still wait for its response.
**
** Invariant: any other connection gives way only if the client's host has
**            received the response to each request that the member has seen. A
**            request that is still on its way is never executed. */

#ifndef RAFT_UV_INCOMING_SLOTS_H
#define RAFT_UV_INCOMING_SLOTS_H

#include "base/types.h"

enum real_slot {
  REAL_SLOT_NONE,
  REAL_SLOT_REGULAR,
  REAL_SLOT_SPARE,
  REAL_SLOT_GUEST
};

/* The slots of one kind. An HTTP client takes several descriptors, so these
** may run out first. */
struct real_slots {
  uint64_t count, count_most;
  uint64_t descriptors, descriptors_most;
  /* No connection was idle at the last search, so there is no other search
  ** before this time of uv_now. */
  uint64_t search_at_ms;
};

struct real_clients {
  struct real_slots regular, spare, guest;
  /* For the status: */
  uint64_t displaced; /* idle connections that have given way */
  uint64_t busy;      /* regular slots that would not give way */
  uint64_t limit;     /* regular slots for which descriptors suffice */
};

#endif
