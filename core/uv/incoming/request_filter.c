/* SPDX-License-Identifier: MIT
**
** request_filter.c - looks at the requests and responses of a client as they
** pass: to know when it is idle, and to refuse a request that gets no slot
** (slots.h) or is too large to be kept. */

#include <string.h>

#include "uv/incoming/internal.h"
#include "wire/value.h"

/* The beginning of a message of MessagePack-RPC. */
struct head {
  uint64_t type, id;
  struct wire_view method, rest;
};

/* Does not look at the params, which may be large. Whatever cannot be read
** counts as a request, because the member may answer it with an error. */
static struct head head_of (const uint8_t *data, size_t size) {
  struct wire_cursor cursor = { data, size, 0 };
  struct head head = { .type = WIRE_REQUEST };
  uint32_t count;
  if (wire_cursor_array (&cursor, &count) == RAFT_OK
      && wire_cursor_whole (&cursor, WIRE_NOTIFICATION, &head.type)
           == RAFT_OK
      && head.type == WIRE_REQUEST
      && wire_cursor_whole (&cursor, UINT32_MAX, &head.id) == RAFT_OK
      && wire_cursor_string (&cursor, &head.method) == RAFT_OK) {
    head.rest = (struct wire_view){ data + cursor.at, size - cursor.at };
  }
  return head;
}

static bool is_method (const struct head *head, const char *name) {
  return head->method.size == strlen (name)
         && memcmp (head->method.data, name, head->method.size) == 0;
}

static bool may_wait (const struct head *head) {
  struct wire_query query;
  struct raft_detail why;
  return is_method (head, "query")
         && wire_query_decode (head->rest, &query, &why) == RAFT_OK
         && query.wait_us > 0;
}

/* A client's first request may check the cluster (client/endpoint.h). Only the
** call behind it needs a slot. A refused check would end the connection before
** that call is read, and a check would hold a reserved slot for a wait. */
static bool is_probe (const struct real_connection *connection,
                      const struct head *head) {
  if (connection->role == ROLE_HTTP) {
    return is_method (head, "status") || is_method (head, "check_read");
  }
  return head->id == 0 && is_method (head, "status")
         && connection->used_at_ms == 0 && connection->unanswered == 0;
}

/* Returns whether the request may be served. A client without rights has the
** limits of new connections, and the admin socket has none. */
static bool find_slot (struct real_connection *connection,
                       const struct head *head) {
  enum real_slot reserve
    = connection->is_pooled ? REAL_SLOT_SPARE : REAL_SLOT_GUEST;
  if (connection->slot == REAL_SLOT_REGULAR || is_probe (connection, head)
      || connection->client.access == RAFT_ACCESS_NONE
      || connection->entrance == REAL_ENTRANCE_ADMIN
      || incoming_take_slot (connection, REAL_SLOT_REGULAR)) {
    return true;
  }
  if (may_wait (head)) {
    incoming_offer_slot (connection);
    return false;
  }
  return connection->slot == reserve
         || incoming_take_slot (connection, reserve);
}

static void send_error (struct real_connection *connection, uint32_t id,
                        int error, const char *text) {
  struct wire_view no_detail = { NULL, 0 };
  struct raft_buffer bytes;
  int status;
  raft_buffer_init (&bytes, &raft_memory_plain);
  status = connection->has_text_errors
             ? wire_rpc_error_text (&bytes, id, error, text)
             : wire_rpc_error (&bytes, id, error, text, no_detail);
  if (status != RAFT_OK) {
    real_connection_hang_up (connection);
  } else if (connection->role == ROLE_HTTP) {
    connection->handler->on_response (connection->state, bytes.data,
                                      bytes.size);
  } else {
    real_connection_send (connection, bytes.data, bytes.size);
  }
  raft_buffer_free (&bytes);
}

static void refuse (struct real_connection *connection, uint32_t id) {
  const struct real_slots *slots = &connection->server->clients.regular;
  struct raft_detail why;
  (void)raft_fail (&why, RAFT_EOVERLOADED, "this member has %llu busy "
                   "connections, and takes no more (%s)",
                   (unsigned long long)slots->count,
                   slots->count >= slots->count_most
                     ? "limit connections" : "ulimit -n");
  connection->is_refused = connection->role != ROLE_HTTP;
  send_error (connection, id, RAFT_EOVERLOADED, why.text);
  connection->server->connections_refused++;
}

void incoming_refuse_large (struct real_connection *connection,
                            const uint8_t *data, size_t size) {
  const struct raft_limits *limits = &connection->server->options.limits;
  struct head head = head_of (data, size);
  struct raft_detail why;
  if (head.method.size == 0) {
    incoming_finish (connection);
    return;
  }
  (void)raft_fail (&why, RAFT_ETOO_LARGE, "expected a request within %llu "
                   "bytes (limit entry_bytes), got one of %zu",
                   (unsigned long long)limits->entry_bytes,
                   size + connection->stream.dropped);
  send_error (connection, (uint32_t)head.id, RAFT_ETOO_LARGE, why.text);
}

bool incoming_filter_request (struct real_connection *connection,
                              const uint8_t *data, size_t size) {
  struct head head = head_of (data, size);
  if (head.type != WIRE_REQUEST) {
    return true;
  }
  if (!find_slot (connection, &head)) {
    refuse (connection, (uint32_t)head.id);
    return false;
  }
  connection->unanswered++;
  if (is_method (&head, "backup") || is_method (&head, "open_snapshot")) {
    connection->has_backup = true;
  }
  return true;
}

void incoming_note_reply (struct real_connection *connection,
                          struct raft_slice message) {
  /* Injected faults may duplicate a response. */
  if (connection->unanswered > 0
      && head_of (message.data, message.size).type == WIRE_RESPONSE) {
    connection->unanswered--;
    connection->used_at_ms = uv_now (&connection->server->loop);
  }
}
