/* SPDX-License-Identifier: MIT
**
** handler.c - passes a connection that speaks HTTP to its handler. */

#include "uv/incoming/internal.h"

static void on_http_bytes (struct real_stream *stream, const uint8_t *data,
                           size_t size) {
  struct real_connection *connection = stream->owner;
  if (incoming_is_open (connection)) {
    connection->handler->on_bytes (connection->state, data, size);
  }
}

static void on_half_closed (struct real_stream *stream) {
  struct real_connection *connection = stream->owner;
  if (incoming_is_open (connection)) {
    connection->handler->on_last_byte (connection->state);
  }
}

void incoming_start_http (struct real_connection *connection) {
  struct real_server *server = connection->server;
  bool has_tls = connection->stream.tls != NULL;
  connection->handler = server->http_handler;
  connection->stream.on_bytes = on_http_bytes;
  connection->stream.on_half_closed = on_half_closed;
  if (!has_tls) { /* the handler uses the socket itself */
    connection->stream.is_lent = true;
    (void)real_stream_pause (&connection->stream, true);
  }
  if (connection->handler != NULL
      && incoming_reserve (connection, has_tls ? 2 : 1)) {
    connection->is_pooled = true;
    incoming_become_client (connection, ROLE_HTTP);
    connection->state = connection->handler->open (server, connection);
  }
  if (connection->state == NULL) {
    incoming_close (connection);
  }
  incoming_charge (connection);
}

const struct raft_client *real_connection_client (
  const struct real_connection *connection) {
  return &connection->client;
}

bool real_connection_has_tls (const struct real_connection *connection) {
  return connection->stream.tls != NULL;
}

enum real_entrance real_connection_entrance (
  const struct real_connection *connection) {
  return connection->entrance;
}

int real_connection_descriptor (const struct real_connection *connection) {
  return connection->stream.tls == NULL
           ? real_stream_descriptor (&connection->stream)
           : -1;
}

struct handler_call {
  uint64_t number;
  const struct raft_client *client;
  const uint8_t *data;
  size_t size;
  int status;
};

static void call_client (struct real_server *server, void *argument) {
  struct handler_call *call = argument;
  call->status = replica_on_client (server->replica, call->number, call->client,
                                    call->data, call->size);
}

int real_connection_request (struct real_connection *connection,
                             const struct raft_client *client,
                             const uint8_t *data, size_t size) {
  struct handler_call call
    = { connection->number, client, data, size, RAFT_ECLOSED };
  if (!incoming_is_open (connection)) {
    return RAFT_ECLOSED;
  }
  if (!incoming_filter_request (connection, data, size)) {
    return RAFT_OK;
  }
  real_server_enter (connection->server, call_client, &call);
  if (call.status != RAFT_OK) {
    connection->unanswered = 0; /* the member has forgotten the connection */
  }
  return call.status;
}

void real_connection_set_deadline (struct real_connection *connection,
                                   uint64_t deadline_ms) {
  connection->deadline_ms = deadline_ms;
}

static void call_end_of_file (struct real_server *server, void *argument) {
  const struct real_connection *connection = argument;
  replica_on_end_of_file (server->replica, connection->number);
}

void real_connection_on_end_of_file (struct real_connection *connection) {
  if (incoming_is_open (connection)) {
    connection->has_ended = true;
    real_server_enter (connection->server, call_end_of_file, connection);
  }
}

void real_connection_send (struct real_connection *connection,
                           const void *data, size_t size) {
  struct raft_slice bytes;
  if (connection->is_detached) {
    return;
  }
  if (raft_slice_copy (&raft_memory_plain, data, size, &bytes) == RAFT_OK) {
    incoming_send (connection, bytes);
  } else {
    connection->must_close = true;
    incoming_mark_dirty (connection);
  }
}

size_t real_connection_unsent (const struct real_connection *connection) {
  return real_stream_unsent (&connection->stream);
}

void real_connection_pause (struct real_connection *connection, bool yes) {
  if (connection->stream.tls != NULL) {
    (void)real_stream_pause (&connection->stream, yes);
  }
}
