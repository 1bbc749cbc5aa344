/* SPDX-License-Identifier: MIT
**
** stream.c - GET /events and GET /follow, which send server-sent events.
**
** A stream repeats the waiting query ["events", topic, position, prefix], or a
** followed query, whose position is its cursor. The connection alternates
** between the phases HTTP_CALLING and HTTP_SENDING.
**
** Rule: the next query is made only when libmicrohttpd has taken all of the
**       last answer. So a slow client costs the memory of one answer.
** Rule: every answer ends with its position as the id, so that a client which
**       connects again misses nothing. */

#include <stdlib.h>

#include "uv/http/server/field.h"
#include "uv/http/server/internal.h"
#include "uv/http/server/json.h"
#include "wire/value.h"

/* An idle stream gets a comment this often, or proxies would close it. */
#define COMMENT_US (15 * RAFT_SECOND)
#define POSITION_MAX 64 /* bytes, with the final zero */
#define BLOCK_BYTES (4 * RAFT_KIB)

struct http_stream {
  char topic[HTTP_TARGET_MAX], prefix[HTTP_TARGET_MAX];
  char query_json[HTTP_TARGET_MAX]; /* as JSON; empty for /events */
  char position[POSITION_MAX]; /* empty: the topic's last event */
  bool is_resumed;             /* the client has sent Last-Event-ID */
  bool is_open;                /* the response has begun */
  bool has_ended;
  size_t taken;                /* bytes of request.bytes */
};

/* ---- asking the member -------------------------------------------------- */

static bool add_text (struct raft_buffer *out, const char *text) {
  return wire_value_text (out, text) == RAFT_OK;
}

static bool add_optional (struct raft_buffer *out, const char *text) {
  return text[0] != '\0' ? add_text (out, text)
                         : wire_value_nil (out) == RAFT_OK;
}

static void ask_for_events (struct http_connection *connection) {
  const struct http_stream *stream = connection->request.stream;
  struct raft_buffer *payload = &connection->daemon->value;
  struct wire_query query = connection->request.parameters.query;
  if (wire_value_array (payload, 4) == RAFT_OK && add_text (payload, "events")
      && add_text (payload, stream->topic)
      && add_optional (payload, stream->position)
      && add_optional (payload, stream->prefix)) {
    query.payload = (struct wire_view){ payload->data, payload->size };
    query.read = WIRE_READ_FOLLOWER;
    http_call_query (connection, "query", &query);
  } else {
    (void)http_refuse (connection, 0, RAFT_ENOMEM, "out of memory");
  }
  http_buffer_clear (payload);
}

static void ask_for_answer (struct http_connection *connection) {
  const struct http_stream *stream = connection->request.stream;
  struct raft_buffer *payload = &connection->daemon->value;
  struct wire_query query = connection->request.parameters.query;
  struct wire_view json
    = { (const uint8_t *)stream->query_json, strlen (stream->query_json) };
  struct raft_detail why = { "" };
  int status = http_json_read (json, payload, &why);
  if (status == RAFT_OK) {
    query.payload = (struct wire_view){ payload->data, payload->size };
    query.read = WIRE_READ_FOLLOWER;
    (void)wire_follow_parse (stream->position, strlen (stream->position),
                             &query.follow);
    http_call_query (connection, "query", &query);
  } else {
    (void)http_refuse (connection, 0, status, "parameter query: %s", why.text);
  }
  http_buffer_clear (payload);
}

/* Returns false for a text that cannot be the id of an event. */
static bool set_position (struct http_stream *stream, const char *text,
                          size_t size) {
  if (size >= POSITION_MAX || !http_is_printable (text, size)) {
    return false;
  }
  memcpy (stream->position, text, size);
  stream->position[size] = '\0';
  return true;
}

/* The first query does not wait, so that the response begins at once. */
void http_stream_start (struct http_connection *connection) {
  struct http_request *request = &connection->request;
  const struct http_parameters *given = &request->parameters;
  const char *id = request->headers.last_event;
  const char *prefix = given->prefix != NULL ? given->prefix : "";
  const char *after = given->after != NULL ? given->after : "";
  bool is_resumed = id != NULL && http_value_size (id) > 0;
  if (given->topic == NULL) {
    (void)http_refuse (connection, 0, RAFT_EMALFORMED, "expected the parameter "
                       "topic, got none");
  } else if ((request->stream = calloc (1, sizeof *request->stream)) == NULL) {
    (void)http_refuse (connection, 0, RAFT_ENOMEM, "out of memory");
  } else if (!set_position (request->stream, is_resumed ? id : after,
                            is_resumed ? http_value_size (id)
                                       : strlen (after))) {
    (void)http_refuse (connection, 0, RAFT_EMALFORMED, "%s: expected a "
                       "position such as 0-0",
                       is_resumed ? "Last-Event-ID" : "parameter after");
  } else {
    /* Both are parts of request.target, so they fit. */
    memcpy (request->stream->topic, given->topic, strlen (given->topic));
    memcpy (request->stream->prefix, prefix, strlen (prefix));
    request->stream->is_resumed = is_resumed;
    ask_for_events (connection);
  }
}

void http_stream_follow (struct http_connection *connection) {
  struct http_request *request = &connection->request;
  const char *payload = request->parameters.query_json;
  const char *id = request->headers.last_event;
  size_t id_size = id != NULL ? http_value_size (id) : 0;
  struct wire_follow follow;
  if (payload == NULL || payload[0] == '\0') {
    (void)http_refuse (connection, 0, RAFT_EMALFORMED, "expected the parameter "
                       "query, got none");
  } else if (!wire_follow_parse (id, id_size, &follow)) {
    (void)http_refuse (connection, 0, RAFT_EMALFORMED, "Last-Event-ID: "
                       "expected the id of an event of /follow");
  } else if ((request->stream = calloc (1, sizeof *request->stream)) == NULL) {
    (void)http_refuse (connection, 0, RAFT_ENOMEM, "out of memory");
  } else {
    /* It is a part of request.target, so it fits. */
    memcpy (request->stream->query_json, payload, strlen (payload));
    request->stream->is_resumed
      = id_size > 0 && set_position (request->stream, id, id_size);
    ask_for_answer (connection);
  }
}

/* ---- sending ------------------------------------------------------------ */

/* libmicrohttpd calls this for more of the body. Before it returns 0, the call
** to the member has suspended the connection. */
static ssize_t take_bytes (void *argument, uint64_t offset, char *out,
                           size_t size) {
  struct http_connection *connection = argument;
  struct http_stream *stream = connection->request.stream;
  const struct raft_buffer *bytes = &connection->request.bytes;
  (void)offset;
  if (connection->phase == HTTP_SENDING && stream->taken == bytes->size) {
    if (stream->has_ended) {
      return MHD_CONTENT_READER_END_OF_STREAM;
    }
    if (stream->query_json[0] != '\0') {
      ask_for_answer (connection);
    } else {
      ask_for_events (connection);
    }
  }
  if (connection->phase == HTTP_CALLING) {
    return 0;
  }
  if (connection->phase != HTTP_SENDING || stream->taken == bytes->size) {
    return MHD_CONTENT_READER_END_WITH_ERROR;
  }
  if (size > bytes->size - stream->taken) {
    size = bytes->size - stream->taken;
  }
  memcpy (out, bytes->data + stream->taken, size);
  stream->taken += size;
  http_connection_set_advanced (connection, true);
  return (ssize_t)size;
}

/* Sends request.bytes as the next part of the response. */
static void send_part (struct http_connection *connection) {
  struct http_request *request = &connection->request;
  if (!request->stream->is_open) {
    request->stream->is_open = true;
    request->parameters.query.wait_us = COMMENT_US;
    request->status = MHD_HTTP_OK;
    request->response = MHD_create_response_from_callback (
      MHD_SIZE_UNKNOWN, BLOCK_BYTES, take_bytes, connection, NULL);
    http_add_header (connection, "Content-Type", "text/event-stream");
    http_add_header (connection, "Cache-Control", "no-store");
    http_add_header (connection, "X-Content-Type-Options", "nosniff");
    http_add_header (connection, "X-Accel-Buffering", "no"); /* for nginx */
    http_add_header (connection, "Connection", "close");
  }
  request->stream->taken = 0;
  http_connection_become (connection, HTTP_SENDING);
}

static bool put_id (struct raft_buffer *out, const char *position) {
  return http_put (out, "id: ") && http_put (out, position)
         && http_put (out, "\n");
}

/* Writes the position of an event or an answer as the id, and remembers it. */
static int write_id (struct http_request *request, struct wire_view map) {
  bool is_followed = request->stream->query_json[0] != '\0';
  struct wire_view text;
  struct wire_view found
    = wire_map_find (map, is_followed ? "cursor" : "position");
  struct wire_cursor cursor = { found.data, found.size, 0 };
  if (wire_cursor_string (&cursor, &text) != RAFT_OK || text.size == 0
      || !set_position (request->stream, (const char *)text.data, text.size)) {
    return RAFT_EUNSUPPORTED;
  }
  return put_id (&request->bytes, request->stream->position) ? RAFT_OK
                                                             : RAFT_ENOMEM;
}

static int write_event (struct http_request *request,
                        struct wire_cursor *events) {
  struct raft_buffer *out = &request->bytes;
  struct wire_view event;
  int status = wire_cursor_value (events, &event) == RAFT_OK
                 ? write_id (request, event) : RAFT_EUNSUPPORTED;
  return status != RAFT_OK ? status
         : http_put (out, "data: ") && http_json_write (out, event)
             && http_put (out, "\n\n") ? RAFT_OK : RAFT_ENOMEM;
}

static bool has_reached (const struct http_stream *stream,
                         struct wire_view answer) {
  struct wire_view found = wire_map_find (answer, "position"), text;
  struct wire_cursor cursor = { found.data, found.size, 0 };
  return wire_cursor_string (&cursor, &text) != RAFT_OK
         || (text.size == strlen (stream->position)
             && memcmp (text.data, stream->position, text.size) == 0);
}

/* An id without data is no event. It is written if the answer has no events, or
** if 'prefix' or the service's rules may have skipped the last ones. */
static int write_answer (struct http_request *request,
                         struct wire_view answer) {
  struct wire_view list = wire_map_find (answer, "events");
  struct wire_cursor events = { list.data, list.size, 0 };
  uint32_t count = 0;
  int status
    = wire_cursor_array (&events, &count) == RAFT_OK ? RAFT_OK
                                                     : RAFT_EUNSUPPORTED;
  for (uint32_t i = 0; i < count && status == RAFT_OK; i++) {
    status = write_event (request, &events);
  }
  if (status != RAFT_OK
      || (count > 0 && request->stream->prefix[0] == '\0'
          && has_reached (request->stream, answer))) {
    return status;
  }
  status = write_id (request, answer);
  return status != RAFT_OK || http_put (&request->bytes, ":\n\n")
           ? status : RAFT_ENOMEM;
}

static int write_change (struct http_request *request,
                         struct wire_view result) {
  struct raft_buffer *out = &request->bytes;
  struct wire_view answer = wire_map_find (result, "answer");
  bool ok = write_id (request, result) == RAFT_OK;
  if (answer.size > 0) {
    ok = ok && http_put (out, "data: ") && http_json_write (out, answer);
  } else {
    ok = ok && http_put (out, ":");
  }
  return ok && http_put (out, "\n\n") ? RAFT_OK : RAFT_ENOMEM;
}

void http_stream_on_result (struct http_connection *connection,
                            struct wire_view result) {
  struct http_stream *stream = connection->request.stream;
  char before[POSITION_MAX];
  int status;
  memcpy (before, stream->position, sizeof before);
  status = stream->query_json[0] != '\0'
             ? write_change (&connection->request, result)
             : write_answer (&connection->request, result);
  if (status == RAFT_OK) {
    send_part (connection);
  } else {
    memcpy (stream->position, before, sizeof before); /* no event is sent */
    (void)http_refuse (connection, 0, status, "%s",
                       status == RAFT_ENOMEM
                         ? "out of memory"
                         : "/events needs a machine made with raft.service");
  }
}

/* ---- ending ------------------------------------------------------------- */

bool http_stream_is_open (const struct http_connection *connection) {
  const struct http_stream *stream = connection->request.stream;
  return stream != NULL && stream->is_open;
}

/* A browser never connects again after an error status. So if it has had a
** stream before, it gets an error that will pass as an event too. That
** event repeats the id, because an event without one, as the first of a stream,
** resets the client's Last-Event-ID (WHATWG HTML, 9.2.6). */
bool http_stream_fail (struct http_connection *connection, unsigned status) {
  struct http_stream *stream = connection->request.stream;
  struct raft_buffer *out = &connection->request.bytes, error = *out;
  if (stream == NULL
      || !(stream->is_open
           || (stream->is_resumed && status > MHD_HTTP_NOT_IMPLEMENTED))) {
    return false;
  }
  raft_buffer_init (out, &raft_memory_plain);
  if (!((stream->position[0] == '\0' || put_id (out, stream->position))
        && http_put (out, "event: failure\ndata: ")
        && raft_buffer_append (out, error.data, error.size) == RAFT_OK
        && http_put (out, "\n"))) {
    out->size = 0;
  }
  raft_buffer_free (&error);
  stream->has_ended = true;
  send_part (connection);
  return true;
}
