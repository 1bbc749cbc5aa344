/* SPDX-License-Identifier: MIT
**
** connection.h - the interface to incoming connections for the HTTP code.
**
** The code in this directory accepts a connection, terminates TLS and
** identifies the client. If the first byte of application data begins an HTTP
** request, the connection is passed to the "handler", server->http_handler, or
** closed if there is no handler.
**
** It is the handler's duty to limit the size and duration of requests, and idle
** time. An HTTP connection without access rights (RAFT_ACCESS_NONE) counts
** towards the limits for unauthenticated connections (admission.h). Every other
** HTTP connection counts towards the limit on the number of clients. Everything
** runs on the member's thread. */

#ifndef RAFT_UV_INCOMING_CONNECTION_H
#define RAFT_UV_INCOMING_CONNECTION_H

#include "base/access.h"

struct real_server;
struct real_connection;

/* The listening socket that a connection came through. */
enum real_entrance {
  REAL_ENTRANCE_PORT,  /* the member's address: all protocols */
  REAL_ENTRANCE_ADMIN, /* admin.sock */
  REAL_ENTRANCE_HTTP   /* a port for HTTP only, with or without TLS */
};

struct real_handler {
  /* Called for a new connection. Returns the 'state' that is passed to the
  ** other callbacks, or NULL to close the connection. The handler may open one
  ** descriptor for the connection, or two with TLS. */
  void *(*open) (struct real_server *server,
                 struct real_connection *connection);
  /* Receives the decrypted bytes of a TLS connection. 'data' is valid during
  ** the call. */
  void (*on_bytes) (void *state, const uint8_t *data, size_t size);
  /* Says that no more such bytes follow. The client may still be reading. */
  void (*on_last_byte) (void *state);
  /* Receives the MessagePack-RPC response to real_connection_request, possibly
  ** before that function returns. The callback runs inside the member's code,
  ** so it must not call real_connection_request again. */
  void (*on_response) (void *state, const uint8_t *data, size_t size);
  /* Returns whether every request has had its whole response, and no other has
  ** begun. The connection may then be closed to make room (slots.h). */
  bool (*is_idle) (void *state);
  /* Returns whether others wait for the memory of a response. The connection is
  ** then closed soon unless its client reads. */
  bool (*must_read) (void *state);
  /* The last callback for a connection. It is never called from inside a
  ** function declared in this header. */
  void (*closed) (void *state);
};

const struct raft_client *real_connection_client (
  const struct real_connection *connection);
bool real_connection_has_tls (const struct real_connection *connection);
enum real_entrance real_connection_entrance (
  const struct real_connection *connection);
/* Returns the socket of an unencrypted connection, or -1 with TLS. The handler
** reads from this socket itself and may use it until 'closed' is called. When
** done, the handler calls real_connection_hang_up. */
int real_connection_descriptor (const struct real_connection *connection);

/* Passes one MessagePack-RPC request or greeting to the member. 'client' gives
** the sender's name and access rights. The response goes to the handler's
** 'on_response'.
** Errors: those of replica_on_client. */
int real_connection_request (struct real_connection *connection,
                             const struct raft_client *client,
                             const uint8_t *data, size_t size);

/* Says when the latest request times out, in uv_now time. If the connection
** closes earlier, the member cancels that request then. */
void real_connection_set_deadline (struct real_connection *connection,
                                   uint64_t deadline_ms);
/* Tells the member that the client has left, or is half-closed. Under overload,
** the connection may then be closed to make room (slots.h). */
void real_connection_on_end_of_file (struct real_connection *connection);

/* Queues a copy of 'data' to be sent at the end of this loop iteration. The
** connection is closed if memory runs out or too much data is queued. */
void real_connection_send (struct real_connection *connection,
                           const void *data, size_t size);
/* Returns the number of bytes queued for sending that the kernel has not
** accepted yet. */
size_t real_connection_unsent (const struct real_connection *connection);
/* Stops or resumes reading from a TLS connection. Does nothing without TLS.
** Bytes that were already read are still delivered. */
void real_connection_pause (struct real_connection *connection, bool yes);
/* Closes the connection after all queued data is sent. */
void real_connection_hang_up (struct real_connection *connection);

#endif
