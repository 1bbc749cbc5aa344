/* SPDX-License-Identifier: MIT
**
** slots.c - gives slots to clients, and takes them from idle ones. */

#include <sys/ioctl.h>

#include "uv/incoming/internal.h"

/* A connection that was used more recently is likely to be used again just as
** it is closed, and its client would not know what became of that request. */
#define IDLE_MS 1000
#define SEARCH_PAUSE_MS 50
/* Admin clients get this many slots beyond the limit. */
#define ADMIN_SLOTS 4u

static struct real_slots *slots_of (struct real_server *server,
                                    enum real_slot kind) {
  switch (kind) {
    case REAL_SLOT_SPARE: return &server->clients.spare;
    case REAL_SLOT_GUEST: return &server->clients.guest;
    default: return &server->clients.regular;
  }
}

static unsigned descriptors_of (const struct real_connection *connection) {
  return 1 + connection->reserved;
}

/* ---- idle connections --------------------------------------------------- */

static bool is_unused (const struct real_connection *connection) {
  return connection->unanswered == 0 && !connection->has_backup
         && (connection->is_pooled || connection->slot == REAL_SLOT_GUEST)
         && uv_now (&connection->server->loop) - connection->used_at_ms
              >= IDLE_MS;
}

/* Returns whether no byte is on its way in either direction, as far as this
** host can tell. */
static bool is_quiet (const struct real_connection *connection) {
  const struct real_stream *stream = &connection->stream;
  uint64_t unacknowledged;
  int unread = 0;
  if (connection->role == ROLE_HTTP
      && !connection->handler->is_idle (connection->state)) {
    return false;
  }
  (void)real_stream_acknowledged (stream, &unacknowledged);
  (void)ioctl (real_stream_descriptor (stream), FIONREAD, &unread);
  return unacknowledged == 0 && unread == 0 && stream->in.size == 0;
}

static void give_way (struct real_connection *connection) {
  connection->server->clients.displaced++;
  incoming_close (connection);
  incoming_leave_table (connection);
}

/* Closes the connection that has been idle longest, other than 'asking'. Under
** overload it first looks for callers that have left, and closes all of them,
** so that not every call needs a search. Returns false if no slot of this kind
** has become free. */
static bool displace (const struct real_connection *asking,
                      enum real_slot kind) {
  struct real_server *server = asking->server;
  struct real_slots *slots = slots_of (server, kind);
  struct real_connection *oldest = NULL;
  uint64_t count = slots->count;
  bool is_overloaded = real_server_is_overloaded (server);
  if (uv_now (&server->loop) < slots->search_at_ms) {
    return false;
  }
  for (size_t i = 0; i < server->table_size; i++) {
    struct real_connection *one = server->table[i];
    if (one == NULL || one == asking || one->slot != kind) {
      continue;
    }
    if (is_overloaded && one->has_ended && one->unanswered > 0) {
      give_way (one);
    } else if (is_unused (one)
               && (oldest == NULL || one->used_at_ms < oldest->used_at_ms)
               && is_quiet (one)) {
      oldest = one;
    }
  }
  if (slots->count < count) {
    return true;
  }
  if (oldest == NULL) {
    slots->search_at_ms = uv_now (&server->loop) + SEARCH_PAUSE_MS;
    return false;
  }
  give_way (oldest);
  return true;
}

/* ---- slots -------------------------------------------------------------- */

static bool has_room (const struct real_connection *connection,
                      enum real_slot kind) {
  const struct real_slots *slots = slots_of (connection->server, kind);
  bool is_admin = connection->client.access == RAFT_ACCESS_ADMIN;
  uint64_t more = is_admin && kind == REAL_SLOT_REGULAR ? ADMIN_SLOTS : 0;
  return slots->count < slots->count_most + more
         && slots->descriptors + descriptors_of (connection)
              <= slots->descriptors_most + more;
}

void incoming_leave_slot (struct real_connection *connection) {
  if (connection->slot != REAL_SLOT_NONE) {
    struct real_slots *slots
      = slots_of (connection->server, connection->slot);
    slots->count--;
    slots->descriptors -= descriptors_of (connection);
    connection->slot = REAL_SLOT_NONE;
  }
}

bool incoming_take_free_slot (struct real_connection *connection,
                              enum real_slot kind) {
  struct real_slots *slots = slots_of (connection->server, kind);
  incoming_budget_update (connection->server);
  if (!has_room (connection, kind)) {
    return false;
  }
  incoming_leave_slot (connection);
  slots->count++;
  slots->descriptors += descriptors_of (connection);
  connection->slot = kind;
  connection->used_at_ms = uv_now (&connection->server->loop);
  incoming_admit (connection);
  return true;
}

bool incoming_take_slot (struct real_connection *connection,
                         enum real_slot kind) {
  while (!incoming_take_free_slot (connection, kind)) {
    if (!displace (connection, kind)) {
      return false;
    }
  }
  return true;
}

void incoming_offer_slot (struct real_connection *connection) {
  connection->used_at_ms = 0;
  connection->applicant.is_dispensable = true;
}

void incoming_measure_slots (struct real_server *server) {
  struct real_clients *clients = &server->clients;
  const struct real_slots *regular = &clients->regular;
  uint64_t fitting;
  incoming_budget_update (server);
  fitting = regular->descriptors_most;
  if (regular->count > 0) { /* further clients are taken to be like these */
    fitting = fitting * regular->count / regular->descriptors;
  }
  clients->limit = fitting < regular->count_most ? fitting
                                                 : regular->count_most;
  clients->busy = 0;
  for (size_t i = 0; i < server->table_size; i++) {
    const struct real_connection *one = server->table[i];
    if (one != NULL && one->slot == REAL_SLOT_REGULAR && !is_unused (one)) {
      clients->busy++;
    }
  }
}
