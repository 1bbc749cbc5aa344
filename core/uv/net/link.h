/* SPDX-License-Identifier: MIT
**
** link.h - an outgoing connection to another member. link.c keeps the list of
** them, link_dial.c keeps one connected. */

#ifndef RAFT_UV_NET_LINK_H
#define RAFT_UV_NET_LINK_H

#include "uv/inside.h"
#include "uv/net/stream.h"

#define BACKOFF_FIRST_US (20 * RAFT_MILLISECOND)

enum link_state { LINK_WAITING, LINK_LOOKING, LINK_DIALLING, LINK_UP };

/* One connection attempt. May exist longer than its link, until it is
** closed. */
struct link_dial {
  struct real_stream stream; /* must be first */
  uv_connect_t connect;
  struct real_link *link;    /* NULL: abandoned */
};

struct real_link {
  struct real_link *next;
  struct real_server *server;
  raft_id member;
  char address[WIRE_ADDRESS_MAX]; /* in the configuration */
  /* the address in the other member's greeting, if it differs; or empty */
  char greeted[WIRE_ADDRESS_MAX];
  bool uses_greeted;              /* the current attempt uses 'greeted' */
  enum link_state state;
  enum raft_reason obstacle; /* why the current attempt failed */
  bool is_bulk;
  bool falls_back;           /* this attempt is plain, since TLS failed */
  raft_time used;            /* when a snapshot was last sent */
  raft_time backoff_us;
  raft_time greeted_at;      /* when our greeting was sent */
  raft_time up_since;        /* when the state became LINK_UP */
  uv_timer_t timer; /* for the next attempt, or the timeout of this one */
  bool is_closing;
  struct real_lookup lookup;
  struct link_dial *dial;
};

RAFT_HIDDEN_BEGIN

/* Removes the link from the list, and frees it later. */
void real_link_close (struct real_link *link);

/* Starts an attempt in the next loop iteration. */
void real_link_dial_soon (struct real_link *link);
/* Ends the connection or attempt, reports that, and tries again later. */
void real_link_go_down (struct real_link *link, enum net_down why);
/* Ends the connection or attempt without reporting that. */
void real_link_disconnect (struct real_link *link);
/* Ends the connection if the other member's certificate has expired or was
** revoked. */
void real_link_check (struct real_link *link);

RAFT_HIDDEN_END

#endif
