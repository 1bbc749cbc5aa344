/* SPDX-License-Identifier: MIT
**
** opening.c - finds out the protocol and the identity of a new connection.
**
**   first byte ─┬─► TLS ─► identity ─► first plain byte ─┬─► MessagePack-RPC
**               └────────────────────────────────────────┴─► HTTP
**
** Until the peer is accepted as a member or client, this file reads the
** connection one chunk at a time. After each chunk it checks the size and
** memory limits for new connections. */

#include "uv/incoming/first_byte.h"
#include "uv/incoming/internal.h"

void incoming_note_failure (struct real_connection *connection,
                            const char *why) {
  struct real_server *server = connection->server;
  if (connection->is_shaking_hands) {
    connection->is_shaking_hands = false;
    server->handshakes_failed++;
    if (tls_session_state (connection->stream.tls) != TLS_STATE_DENIED) {
      real_admission_note_failure (&server->admission, &connection->applicant,
                                   real_server_now (server),
                                   server->options.limits.greeting_us);
    }
  }
  incoming_deny (connection, why);
}

static void reject (struct real_connection *connection, const char *why) {
  incoming_note_failure (connection, why);
  incoming_close (connection);
}

/* ---- protocols ---------------------------------------------------------- */

static void start_protocol (struct real_connection *connection, uint8_t first) {
  if (real_protocol_of (first) == REAL_PROTOCOL_HTTP) {
    incoming_start_http (connection);
  } else if (connection->entrance == REAL_ENTRANCE_HTTP) {
    incoming_close (connection);
  } else {
    incoming_start_rpc (connection);
  }
}

static void on_first_plain (struct real_stream *stream, const uint8_t *data,
                            size_t size) {
  stream->on_bytes = NULL;
  start_protocol (stream->owner, data[0]);
  real_stream_deliver (stream, data, size);
}

static void on_secured (struct real_stream *stream) {
  struct real_connection *connection = stream->owner;
  const struct tls_identity *peer = tls_session_peer (stream->tls);
  connection->is_shaking_hands = false;
  if (peer != NULL) {
    connection->client = peer->client;
    real_admission_authenticate (&connection->server->admission,
                                 &connection->applicant,
                                 peer->client.member != RAFT_ID_NONE);
  }
}

static void start_tls (struct real_connection *connection) {
  struct tls_directory *dir = connection->server->security.dir;
  struct real_stream *stream = &connection->stream;
  if (dir == NULL) {
    reject (connection, "expected plain text, got TLS: this member runs "
                        "without --tls");
    return;
  }
  if (!incoming_admit_handshake (connection)) {
    return;
  }
  stream->tls = tls_session_accept (dir);
  stream->on_secured = on_secured;
  stream->on_bytes = on_first_plain;
  connection->is_shaking_hands = true;
  if (stream->tls == NULL) {
    incoming_close (connection);
  }
}

static enum raft_access plain_access (const struct real_server *server) {
  return server->options.tls == NULL       ? RAFT_ACCESS_OPEN
         : server->options.tls_allow_plain ? RAFT_ACCESS_WRITE
                                           : RAFT_ACCESS_NONE;
}

/* ---- reading ------------------------------------------------------------ */

/* Reads one chunk. A peer that has not shown the required certificate is
** disconnected once it has sent more than limits.greeting_bytes. Other peers
** have no such limit, because their first message may be a large command. */
static void read_within_limits (struct real_connection *connection) {
  uint64_t most = connection->server->options.limits.greeting_bytes;
  struct real_stream *stream = &connection->stream;
  struct raft_detail why;
  real_stream_read (stream);
  if (stream->is_closing) {
    return;
  }
  if (connection->role == ROLE_HTTP || !connection->applicant.is_listed) {
    stream->on_readable = NULL;
  } else if (connection->client.access == RAFT_ACCESS_NONE
             && incoming_is_open (connection) && stream->received > most) {
    (void)raft_fail (&why, RAFT_EDENIED, "expected a certificate within %llu "
                     "bytes (limit greeting_bytes)", (unsigned long long)most);
    reject (connection, why.text);
  }
  incoming_charge (connection);
}

/* Returns whether this loop iteration may perform another TLS handshake. Too
** many at once would delay heartbeats. If the result is false, the caller
** leaves the socket unread, so the next iteration tries again. */
static bool take_turn (struct real_connection *connection) {
  return real_admission_take_turn (&connection->server->admission,
                                   &connection->applicant);
}

static void on_more (struct real_stream *stream) {
  struct real_connection *connection = stream->owner;
  bool awaits_hello = connection->is_shaking_hands && stream->accepted == 0;
  if (!awaits_hello || take_turn (connection)) {
    read_within_limits (connection);
  }
}

static void on_first (struct real_stream *stream) {
  struct real_connection *connection = stream->owner;
  uint8_t first;
  if (!real_stream_peek (stream, &first)) {
    return;
  }
  if (real_protocol_of (first) != REAL_PROTOCOL_TLS) {
    connection->client.access = plain_access (connection->server);
    start_protocol (connection, first);
  } else if (take_turn (connection)) {
    start_tls (connection);
  } else {
    return;
  }
  if (!stream->is_closing && connection->role != ROLE_HTTP) {
    stream->on_readable = on_more;
    read_within_limits (connection);
  }
}

void incoming_await_first_byte (struct real_connection *connection) {
  connection->stream.on_readable = on_first;
}

void incoming_check (struct real_connection *connection, raft_time now) {
  const struct real_server_options *options = &connection->server->options;
  const struct tls_session *tls = connection->stream.tls;
  bool is_late = connection->applicant.is_listed
                 && connection->role != ROLE_HTTP
                 && now - connection->accepted > options->limits.greeting_us;
  struct raft_detail why;
  if (is_late && options->tls == NULL) {
    incoming_close (connection);
  } else if (is_late) {
    (void)raft_fail (&why, RAFT_EDENIED, "expected a handshake and a first "
                     "message within %llu ms (limit greeting)",
                     (unsigned long long)(options->limits.greeting_us
                                          / RAFT_MILLISECOND));
    reject (connection, why.text);
  } else if (tls != NULL && tls_session_check (tls, &why) != RAFT_OK) {
    reject (connection, why.text);
  }
}
