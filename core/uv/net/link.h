/* SPDX-License-Identifier: MIT
**
** link.h - an outgoing connection to another member. link.c manages the list of
** links, and link_dial.c connects and reconnects each link.
**
** A "link" is such a connection together with the attempts to establish it.
** Snapshots use a second link to the same member, marked 'is_bulk'. */

#ifndef RAFT_UV_NET_LINK_H
#define RAFT_UV_NET_LINK_H

#include "uv/internal.h"
#include "uv/net/stream.h"

#define BACKOFF_FIRST_US (20 * RAFT_MILLISECOND)

enum link_state { LINK_WAITING, LINK_LOOKING, LINK_DIALLING, LINK_UP };

/* One connection attempt. An attempt may outlive the link, because the attempt
** is freed only when its own stream has closed. */
struct link_dial {
  struct real_stream stream; /* must be first */
  uv_connect_t connect;
  struct real_link *link;    /* NULL: abandoned */
};

struct real_link {
  struct real_link *next;
  struct real_server *server;
  raft_id member;
  char address[WIRE_ADDRESS_MAX]; /* the member's configured address */
  /* The address that the other member announced when it connected to us, if
  ** that address differs from 'address', otherwise empty. */
  char greeted[WIRE_ADDRESS_MAX];
  bool uses_greeted;              /* the current attempt uses 'greeted' */
  enum link_state state;
  enum raft_reason obstacle; /* why the current attempt failed */
  bool is_bulk;
  /* Set if this attempt uses plain text because the peer did not answer the TLS
  ** handshake of the previous attempt. */
  bool falls_back;
  /* Set if the peer has connected to us without TLS, and has not answered a
  ** handshake since. */
  bool seems_plain;
  raft_time used;            /* when a snapshot was last sent */
  raft_time backoff_us;
  /* Set if an attempt to reconnect failed with ECONNREFUSED, which shows that
  ** the peer's process was not running. Cleared when an established connection
  ** is lost. */
  bool was_refused;
  raft_time greeted_at;      /* when our greeting was sent */
  raft_time up_since;        /* when the state became LINK_UP */
  uv_timer_t timer; /* for the next attempt, or the timeout of this one */
  bool is_closing;
  struct real_lookup lookup;
  struct link_dial *dial;
};

/* Disconnects the link and removes it from server->links. The struct is freed
** later, once libuv has closed its timer. */
void real_link_close (struct real_link *link);

/* Starts a connection attempt in the next loop iteration. */
void real_link_dial_soon (struct real_link *link);
/* Ends the connection or attempt, reports the reason 'why' to the local member,
** and schedules the next attempt. A link for snapshots is only closed, without
** a report or another attempt. */
void real_link_go_down (struct real_link *link, enum net_down why);
/* Ends the connection or attempt without notifying the local member. */
void real_link_disconnect (struct real_link *link);
/* Ends the connection if the other member's certificate has expired or was
** revoked. */
void real_link_check (struct real_link *link);

#endif
