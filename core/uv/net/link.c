/* SPDX-License-Identifier: MIT
**
** link.c - outgoing connections to other members.
**
** Each member sends its messages on a connection that it has opened itself, a
** "link". The other side sends nothing on that connection except its own
** greeting or a refusal.
**
** Snapshots use a second connection (class NET_BULK), so that heartbeats do not
** wait behind large blocks of snapshot data. That connection is opened when
** there is a snapshot to send and closed when idle. The Raft engine is not
** notified when that connection opens or closes. While the second connection is
** down, snapshots use the first connection. */

#include <stdlib.h>
#include <string.h>

#include "uv/net/link.h"

/* Maximum number of unsent bytes on a link. Further messages are dropped. The
** maximum is higher than the engine's limit on the entries in flight to one
** follower. */
#define UNSENT_MAX ((size_t)32 * 1024 * 1024)

static struct real_server *server_of (struct port_net *net) {
  return (struct real_server *)(void *)((char *)net
                                        - offsetof (struct real_server,
                                                    net));
}

static struct real_link *find (struct real_server *server, raft_id member,
                               bool is_bulk) {
  struct real_link *link = server->links;
  while (link != NULL
         && (link->member != member || link->is_bulk != is_bulk)) {
    link = link->next;
  }
  return link;
}

/* ---- creation and release ----------------------------------------------- */

static void on_timer_closed (uv_handle_t *handle) {
  free (handle->data);
}

void real_link_close (struct real_link *link) {
  struct real_link **at = &link->server->links;
  while (*at != link) {
    at = &(*at)->next;
  }
  *at = link->next;
  link->is_closing = true;
  real_link_disconnect (link);
  uv_close ((uv_handle_t *)&link->timer, on_timer_closed);
}

void real_links_close (struct real_server *server) {
  while (server->links != NULL) {
    real_link_close (server->links);
  }
}

bool real_links_have_other_host (struct real_server *server,
                                 const char *host) {
  for (struct real_link *link = server->links; link != NULL;
       link = link->next) {
    struct real_address address;
    struct sockaddr_storage found;
    if (real_address_parse (link->address, &address, NULL) == RAFT_OK
        && strcmp (address.host, host) != 0
        && strcmp (address.host, "localhost") != 0
        && !(real_address_numeric (&address, &found)
             && real_address_is_loopback (&found))) {
      return true;
    }
  }
  return false;
}

void real_link_connect_now (struct real_server *server, raft_id member,
                            const char *address) {
  struct real_link *link = find (server, member, false);
  if (link != NULL && link->falls_back
      && !real_security_allows_plain (server, member)) {
    real_link_go_down (link, NET_DOWN_SILENT);
  }
  if (link == NULL || link->state == LINK_UP) {
    return;
  }
  if (strcmp (address, link->address) == 0) {
    address = "";
  }
  if (strcmp (address, link->greeted) != 0) {
    /* The other member announced 'address' in its greeting, which it sends only
    ** once per connection. Save the address for our next attempt to connect, in
    ** case the current attempt fails. */
    memcpy (link->greeted, address, strlen (address) + 1);
    link->uses_greeted = address[0] != '\0' && link->state == LINK_WAITING;
  }
  if (link->state == LINK_WAITING) {
    real_link_dial_soon (link);
  }
}

void real_link_note_plain (struct real_server *server, raft_id member) {
  struct real_link *link = find (server, member, false);
  if (link != NULL && link->state != LINK_UP) {
    link->seems_plain = true;
  }
}

raft_time real_link_greeted_at (struct real_server *server, raft_id member) {
  const struct real_link *link = find (server, member, false);
  return link != NULL && link->state == LINK_UP ? link->greeted_at : 0;
}

bool real_link_reset (struct real_server *server, raft_id member) {
  struct real_link *link = find (server, member, false);
  struct real_link *bulk = find (server, member, true);
  if (bulk != NULL && bulk->state == LINK_UP) {
    real_link_go_down (bulk, NET_DOWN_ENDED);
  }
  if (link == NULL || link->state != LINK_UP) {
    return false;
  }
  real_link_go_down (link, NET_DOWN_ENDED);
  return true;
}

static struct real_link *link_new (struct real_server *server,
                                   raft_id member, const char *address) {
  struct real_link *link = calloc (1, sizeof *link);
  if (link == NULL || uv_timer_init (&server->loop, &link->timer) != 0) {
    free (link);
    /* Creating the link is tried again when the configuration changes or the
    ** next snapshot block is sent. */
    return NULL;
  }
  link->timer.data = link;
  link->server = server;
  link->member = member;
  link->backoff_us = BACKOFF_FIRST_US;
  memcpy (link->address, address, strlen (address) + 1);
  link->next = server->links;
  server->links = link;
  real_link_dial_soon (link);
  return link;
}

/* Returns the second link to the same member, for snapshots. Creates that link
** if necessary, and returns NULL if memory runs out. */
static struct real_link *bulk_of (struct real_link *link) {
  struct real_link *bulk = find (link->server, link->member, true);
  if (bulk == NULL) {
    bulk = link_new (link->server, link->member, link->address);
    if (bulk != NULL) {
      bulk->is_bulk = true;
      bulk->lookup.choice = link->lookup.choice;
      memcpy (bulk->greeted, link->greeted, sizeof bulk->greeted);
      bulk->uses_greeted = link->uses_greeted;
    }
  }
  return bulk;
}

/* ---- the functions of port/net.h ---------------------------------------- */

static void know (struct port_net *net, raft_id member,
                  const char *address) {
  struct real_server *server = server_of (net);
  struct real_link *link = find (server, member, false);
  struct real_link *bulk = find (server, member, true);
  real_connections_set_removed (server, member, address == NULL);
  if (address != NULL) {
    address = real_server_moved (server, member, address);
  }
  if (server->state == REAL_STATE_ENDING
      || (address != NULL && strlen (address) >= WIRE_ADDRESS_MAX)
      || (link != NULL && address != NULL
          && strcmp (link->address, address) == 0)) {
    return;
  }
  if (link != NULL) {
    real_link_close (link);
  }
  if (bulk != NULL) {
    real_link_close (bulk);
  }
  if (address != NULL) {
    (void)link_new (server, member, address);
  }
}

static void send_message (struct port_net *net, raft_id member,
                          enum net_class class_, struct raft_slice message) {
  struct real_link *link = find (server_of (net), member, false);
  if (class_ == NET_BULK && link != NULL && link->state == LINK_UP) {
    struct real_link *bulk = bulk_of (link);
    if (bulk != NULL && bulk->state == LINK_UP) {
      bulk->used = real_server_now (bulk->server);
      link = bulk;
    }
  }
  if (link != NULL && link->state == LINK_UP
      && real_stream_unsent (&link->dial->stream) + message.size
           <= UNSENT_MAX) {
    (void)real_stream_send (&link->dial->stream, message);
  } else {
    raft_slice_release (&message);
  }
}

void real_link_init_port (struct port_net *net) {
  net->send = send_message;
  net->set_address = know;
}

void real_links_flush (struct real_server *server) {
  struct real_link *link = server->links;
  while (link != NULL) {
    struct real_link *next = link->next;
    if (link->state == LINK_UP) {
      real_stream_flush (&link->dial->stream);
    }
    link = next;
  }
}

void real_links_check (struct real_server *server) {
  struct real_link *link = server->links;
  while (link != NULL) {
    struct real_link *next = link->next;
    real_link_check (link);
    link = next;
  }
}
