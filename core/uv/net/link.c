/* SPDX-License-Identifier: MIT
**
** link.c - outgoing connections to other members.
**
** Each member sends on the connection that it has opened itself. The other
** side sends only a greeting or a refusal on it.
**
** Snapshots use a second connection (class NET_BULK), so that heartbeats do
** not wait behind large blocks. It is opened when there is a snapshot to send
** and closed when idle, without informing the member. While it is not
** available, snapshots use the first connection.
**
** After a failure there is a pause before the next attempt, which grows up to
** BACKOFF_MOST_US. If the other member connects to us, it is running, and we
** connect to it immediately.
**
** A refused connection is reported separately: if the connection was closed
** before, this proves that the remote process has ended, and an election can
** start early (vote.c).
**
** A member that was away, or has just joined, may have a configuration with old
** addresses. So after an attempt at the configured address failed, the next one
** is at the address that the other member sent in its own greeting.
**
** The member also learns why an attempt failed, for its log and its status. */

#include <stdlib.h>
#include <string.h>

#include "uv/inside.h"
#include "uv/net/failure.h"
#include "uv/net/stream.h"
#include "wire/greeting.h"

/* After a link that was up for a while. */
#define BACKOFF_SOON_US (2 * RAFT_MILLISECOND)
#define BACKOFF_FIRST_US (20 * RAFT_MILLISECOND)
#define BACKOFF_MOST_US RAFT_SECOND
/* A link that fails sooner does not reset the pause. */
#define LIVED_US (300 * RAFT_MILLISECOND)
#define BULK_IDLE_MS ((uint64_t)10000) /* then an idle link is closed */
#define DIAL_MS 2000 /* from connecting to the other side's greeting */
/* In bytes. Above the engine's limit for entries in flight to one follower. */
#define UNSENT_MAX ((size_t)32 * 1024 * 1024)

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
  char greeted[WIRE_ADDRESS_MAX]; /* in its greeting, if different; or empty */
  bool uses_greeted;              /* for the current attempt */
  enum link_state state;
  enum raft_reason obstacle; /* why the current attempt failed */
  bool is_bulk;
  bool falls_back;           /* this attempt is plain, since TLS failed */
  raft_time used;            /* when a snapshot was last sent */
  raft_time backoff_us;
  raft_time greeted_at;      /* when our greeting was sent */
  raft_time up_since;        /* LINK_UP */
  uv_timer_t timer; /* for the next attempt, or the timeout of this one */
  bool is_closing;
  struct real_lookup lookup;
  struct link_dial *dial;
};

static void dial (struct real_link *link);
static void link_close (struct real_link *link);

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

static const char *address_of (const struct real_link *link) {
  return link->uses_greeted ? link->greeted : link->address;
}

/* Chooses the address of the next attempt. */
static void choose_next (struct real_link *link) {
  link->uses_greeted = !link->uses_greeted && link->greeted[0] != '\0';
  if (!link->uses_greeted) {
    link->lookup.choice++; /* the next address of the name */
  }
}

/* ---- end of an attempt -------------------------------------------------- */

static void give_up_dial (struct real_link *link) {
  real_lookup_cancel (&link->lookup);
  if (link->dial != NULL) {
    link->dial->link = NULL;
    real_stream_close (&link->dial->stream);
    link->dial = NULL;
  }
}

static void on_redial (uv_timer_t *timer) {
  struct real_link *link = timer->data;
  dial (link);
}

static void wait (struct real_link *link) {
  struct port_clock *clock = &link->server->clock;
  raft_time pause = link->backoff_us / 2
                    + clock->random (clock) % link->backoff_us;
  link->state = LINK_WAITING;
  link->backoff_us *= 2;
  if (link->backoff_us > BACKOFF_MOST_US) {
    link->backoff_us = BACKOFF_MOST_US;
  }
  (void)uv_timer_start (&link->timer, on_redial,
                        pause / RAFT_MILLISECOND + 1, 0);
}

static void count_up (struct real_link *link, uint64_t change) {
  if (link->is_bulk) {
    link->server->bulk_up += change;
  } else {
    link->server->links_up += change;
  }
}

struct down_call {
  const struct real_link *link;
  enum net_down why;
  bool was_up;
};

static void call_down (struct real_server *server, void *argument) {
  const struct down_call *call = argument;
  const struct real_link *link = call->link;
  replica_on_link_down (server->replica, link->member, call->why);
  if (!call->was_up) {
    replica_on_unreachable (server->replica, link->member, link->address,
                            link->obstacle);
  }
}

static void go_down (struct real_link *link, enum net_down why) {
  struct down_call call = { link, why, link->state == LINK_UP };
  link->falls_back = false;
  if (link->state != LINK_UP) {
    choose_next (link);
  }
  if (link->is_bulk) {
    if (!link->is_closing) {
      link_close (link); /* opened again when there is more to send */
    }
    return;
  }
  if (link->state == LINK_UP) {
    count_up (link, (uint64_t)-1);
    if (real_server_now (link->server) - link->up_since >= LIVED_US) {
      link->backoff_us = why == NET_DOWN_ENDED ? BACKOFF_SOON_US
                                               : BACKOFF_FIRST_US;
    }
  }
  give_up_dial (link);
  if (!link->is_closing) {
    wait (link);
    real_server_enter (link->server, call_down, &call);
  }
}

/* The connection failed with a libuv error. */
static void fail_with (struct real_link *link, int status) {
  link->obstacle = real_failure_reason (status);
  go_down (link, real_failure_kind (status));
}

/* ---- greetings ---------------------------------------------------------- */

struct greeting_call {
  struct real_link *link;
  const uint8_t *data;
  size_t size;
  int status;
};

static void on_idle (uv_timer_t *timer) {
  struct real_link *link = timer->data;
  if (real_server_now (link->server) - link->used
      >= BULK_IDLE_MS * RAFT_MILLISECOND) {
    link_close (link);
  }
}

/* Handles the other side's greeting or refusal. */
static void call_check_greeting (struct real_server *server, void *argument) {
  struct greeting_call *call = argument;
  struct real_link *link = call->link;
  struct replica_origin origin = { link->member, address_of (link) };
  struct wire_greeting greeting;
  struct wire_refusal refusal;
  struct wire_rpc rpc;
  call->status = wire_rpc_decode (call->data, call->size, &rpc);
  if (call->status == RAFT_OK && wire_rpc_is_refusal (&rpc)) {
    call->status = wire_refusal_decode (rpc.params, &refusal);
    if (call->status == RAFT_OK) {
      call->status = refusal.code;
      replica_on_refused (server->replica, &origin, &refusal);
    }
    return;
  }
  if (link->state == LINK_UP) {
    call->status = RAFT_EMALFORMED; /* nothing else may be received on a link */
    return;
  }
  if (call->status == RAFT_OK) {
    call->status = wire_greeting_decode (rpc.params, &greeting, NULL);
  }
  if (call->status == RAFT_OK) {
    call->status = replica_check_greeting (server->replica, &greeting, &origin,
                                           &refusal);
  }
  if (call->status == RAFT_OK) {
    link->state = LINK_UP;
    link->up_since = real_server_now (server);
    count_up (link, 1);
    if (link->is_bulk) {
      (void)uv_timer_start (&link->timer, on_idle, BULK_IDLE_MS,
                            BULK_IDLE_MS);
    } else {
      replica_on_link_up (server->replica, greeting.member,
                          greeting.incarnation);
      replica_on_round_trip (server->replica, greeting.member,
                             link->up_since - link->greeted_at);
    }
  }
}

static void on_object (struct real_stream *stream, const uint8_t *data,
                       size_t size) {
  struct real_link *link = stream->owner;
  struct greeting_call call = { .link = link, .data = data, .size = size,
                                .status = RAFT_ECLOSED };
  (void)uv_timer_stop (&link->timer);
  real_server_enter (link->server, call_check_greeting, &call);
  if (call.status != RAFT_OK) {
    link->obstacle = call.status == RAFT_EWRONG_CLUSTER
                       ? RAFT_REASON_WRONG_CLUSTER
                     : call.status == RAFT_EMALFORMED
                       ? RAFT_REASON_NO_GREETING
                       : RAFT_REASON_REFUSED;
    go_down (link, NET_DOWN_ENDED);
  }
}

static void call_greet (struct real_server *server, void *argument) {
  struct real_stream *stream = argument;
  struct real_link *link = stream->owner;
  struct wire_greeting greeting;
  struct raft_buffer bytes;
  raft_buffer_init (&bytes, &raft_memory_plain);
  replica_greeting (server->replica, RAFT_ID_NONE, &greeting);
  greeting.bulk = link->is_bulk;
  link->greeted_at = real_server_now (server);
  if (wire_greeting_encode (&bytes, &greeting) == RAFT_OK) {
    (void)real_stream_send_bytes (stream, bytes.data, bytes.size);
  }
  raft_buffer_free (&bytes);
}

static void greet (struct real_stream *stream) {
  const struct real_link *link = stream->owner;
  real_server_enter (link->server, call_greet, stream);
}

/* A member without TLS closes the connection without a word. A failed handshake
** is never a reason to use plain text. */
static void on_end (struct real_stream *stream, int status) {
  struct real_link *link = stream->owner;
  const char *problem = real_stream_problem (stream);
  if (problem == NULL) {
    fail_with (link, status);
  } else if (stream->received == 0
             && real_security_allows_plain (link->server, link->member)) {
    give_up_dial (link);
    link->falls_back = true;
    (void)uv_timer_start (&link->timer, on_redial, 0, 0);
  } else {
    real_security_deny (link->server, "to %s: %s", address_of (link), problem);
    link->obstacle = RAFT_REASON_TLS;
    go_down (link, real_failure_kind (status));
  }
}

static void on_connected (uv_connect_t *connect, int status) {
  struct link_dial *attempt = connect->data;
  struct wire_scan_limits limits = { WIRE_GREETING_MAX, 256, 8 };
  if (attempt->link == NULL) {
    return; /* abandoned, and already being closed */
  }
  if (status == 0) {
    real_stream_set_limits (&attempt->stream, &limits);
    status = real_stream_start (&attempt->stream);
  }
  if (status == 0) {
    const struct real_link *link = attempt->link;
    status = real_stream_secure (
      &attempt->stream, link->falls_back ? NULL : link->server->security.folder,
      link->member, greet);
  }
  if (status != 0) {
    fail_with (attempt->link, status);
    return;
  }
  real_stream_flush (&attempt->stream);
}

/* ---- connecting --------------------------------------------------------- */

static void on_dial_closed (struct real_stream *stream) {
  free (stream);
}

static void on_silence (uv_timer_t *timer) {
  go_down (timer->data, NET_DOWN_SILENT);
}

static void connect_to (struct real_link *link,
                        const struct sockaddr_storage *where) {
  struct link_dial *attempt = calloc (1, sizeof *attempt);
  struct real_server *server = link->server;
  int status = UV_ENOMEM;
  if (attempt == NULL) {
    go_down (link, NET_DOWN_SILENT);
    return;
  }
  attempt->stream.chunk = server->chunk;
  attempt->stream.writes = &server->writes;
  attempt->stream.is_broken = &server->is_broken;
  attempt->stream.owner = link;
  attempt->stream.on_object = on_object;
  attempt->stream.on_end = on_end;
  attempt->stream.closed = on_dial_closed;
  attempt->link = link;
  attempt->connect.data = attempt;
  if (real_stream_init (&attempt->stream, &server->loop) != 0) {
    free (attempt);
    go_down (link, NET_DOWN_SILENT);
    return;
  }
  real_admission_note_member (&server->admission, real_host_of (where));
  link->dial = attempt;
  link->state = LINK_DIALLING;
  status = uv_tcp_connect (&attempt->connect, &attempt->stream.tcp,
                           (const struct sockaddr *)where, on_connected);
  if (status != 0) {
    fail_with (link, status);
    return;
  }
  (void)uv_timer_start (&link->timer, on_silence, DIAL_MS, 0);
}

/* With a simulated partition, pretends to connect until the timeout. Returns
** false if there is none. */
static bool wait_in_vain (struct real_link *link) {
  if (real_faults_can_reach (link->server, link->member)) {
    return false;
  }
  link->state = LINK_DIALLING;
  (void)uv_timer_start (&link->timer, on_silence, DIAL_MS, 0);
  return true;
}

static void on_found (struct real_lookup *lookup, int status) {
  struct real_link *link = lookup->owner;
  if (status != 0) {
    link->obstacle = RAFT_REASON_NO_NAME;
    go_down (link, NET_DOWN_SILENT);
  } else {
    connect_to (link, &lookup->found);
  }
}

static void dial (struct real_link *link) {
  struct sockaddr_storage where;
  struct real_address address;
  link->obstacle = RAFT_REASON_NO_RESPONSE;
  if (wait_in_vain (link)) {
    return;
  }
  if (!real_security_is_ready (link->server)) {
    link->backoff_us = BACKOFF_FIRST_US;
    wait (link);
  } else if (real_address_parse (address_of (link), &address, NULL)
             != RAFT_OK) {
    go_down (link, NET_DOWN_SILENT);
  } else if (real_address_numeric (&address, &where)) {
    connect_to (link, &where);
  } else {
    link->state = LINK_LOOKING;
    link->lookup.owner = link;
    link->lookup.done = on_found;
    if (real_lookup_start (&link->lookup, &link->server->loop, &address)
        != 0) {
      go_down (link, NET_DOWN_SILENT);
    }
  }
}

/* ---- creation and release ----------------------------------------------- */

static void on_timer_closed (uv_handle_t *handle) {
  free (handle->data);
}

static void link_close (struct real_link *link) {
  struct real_link **at = &link->server->links;
  while (*at != link) {
    at = &(*at)->next;
  }
  *at = link->next;
  link->is_closing = true;
  if (link->state == LINK_UP) {
    count_up (link, (uint64_t)-1);
  }
  link->state = LINK_WAITING;
  give_up_dial (link);
  uv_close ((uv_handle_t *)&link->timer, on_timer_closed);
}

void real_links_close (struct real_server *server) {
  while (server->links != NULL) {
    link_close (server->links);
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
    go_down (link, NET_DOWN_SILENT);
  }
  if (link == NULL || link->state == LINK_UP) {
    return;
  }
  if (strcmp (address, link->address) == 0) {
    address = "";
  }
  if (strcmp (address, link->greeted) != 0 && link->state == LINK_WAITING) {
    memcpy (link->greeted, address, strlen (address) + 1);
    link->uses_greeted = address[0] != '\0';
  }
  if (link->state == LINK_WAITING) {
    (void)uv_timer_start (&link->timer, on_redial, 0, 0);
  }
}

void real_link_reset (struct real_server *server, raft_id member) {
  struct real_link *link = find (server, member, false);
  struct real_link *bulk = find (server, member, true);
  if (bulk != NULL && bulk->state == LINK_UP) {
    go_down (bulk, NET_DOWN_ENDED);
  }
  if (link != NULL && link->state == LINK_UP) {
    go_down (link, NET_DOWN_ENDED);
  }
}

static struct real_link *link_new (struct real_server *server,
                                   raft_id member, const char *address) {
  struct real_link *link = calloc (1, sizeof *link);
  if (link == NULL || uv_timer_init (&server->loop, &link->timer) != 0) {
    free (link);
    return NULL; /* retried with the next configuration or snapshot block */
  }
  link->timer.data = link;
  link->server = server;
  link->member = member;
  link->backoff_us = BACKOFF_FIRST_US;
  memcpy (link->address, address, strlen (address) + 1);
  link->next = server->links;
  server->links = link;
  (void)uv_timer_start (&link->timer, on_redial, 0, 0);
  return link;
}

/* Returns the second link to the same member, for snapshots. Creates it if
** necessary. */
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
    link_close (link);
  }
  if (bulk != NULL) {
    link_close (bulk);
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
