/* SPDX-License-Identifier: MIT
**
** headers.c - finds the headers of a request, and checks the form and size of
** its headers and trailers.
**
** Rule: a request is refused if a proxy and libmicrohttpd might read its
**       headers differently (RFC 9112, 5 and 6.1). */

#include <strings.h>

#include "uv/http/server/field.h"
#include "uv/http/server/internal.h"

/* libmicrohttpd builds the response headers in the part of the connection's
** memory that neither the request nor its read buffer uses. This limit on the
** request's headers leaves room for the response's headers. Without that room,
** a command could be applied and its client get no response. */
#define HEADERS_MOST (HTTP_CONNECTION_MEMORY / 2 - 1024)
/* Memory that libmicrohttpd needs to track one header, cookie or parameter. */
#define ITEM_BYTES 64

#define KNOWN(name, field)                                                    \
  { name, sizeof (name) - 1, offsetof (struct http_headers, field) }

static const struct {
  char name[20];
  size_t size, offset;
} known_headers[] = {
  KNOWN ("Host", host), KNOWN ("Origin", origin),
  KNOWN ("Idempotency-Key", key), KNOWN ("Content-Length", length),
  KNOWN ("Transfer-Encoding", transfer), KNOWN ("Content-Type", type),
  KNOWN ("Content-Encoding", encoding), KNOWN ("Last-Event-ID", last_event),
  KNOWN ("Luaraft-Cluster", cluster), KNOWN ("Luaraft-Forward", forward),
  KNOWN ("Luaraft-Cancellable", cancellable), KNOWN ("Luaraft-Sender", sender),
  KNOWN ("Luaraft-Batch-Bytes", batch_bytes), KNOWN ("Luaraft-Cancel", cancel)
};

struct header_survey {
  struct http_headers *headers;
  size_t bytes;         /* memory that the request uses in libmicrohttpd */
  const char *repeated; /* name of a header that occurs twice, or NULL */
  const char *end;      /* of the value of the previous line, or NULL */
  bool has_bad_name;
  bool has_zero;
  bool is_before_1_0;
};

static void keep_header (struct header_survey *survey, const char *name,
                         size_t size, const char *value) {
  for (size_t i = 0; i < sizeof known_headers / sizeof known_headers[0]; i++) {
    if (size == known_headers[i].size
        && strcasecmp (name, known_headers[i].name) == 0) {
      const char **place
        = (void *)((char *)survey->headers + known_headers[i].offset);
      /* A repeated header is an error, except for Content-Type, which scripts
      ** often set twice by accident. */
      if (*place == NULL) {
        *place = value;
      } else if (place != &survey->headers->type) {
        survey->repeated = known_headers[i].name;
      }
    }
  }
}

/* Before version 1.0, libmicrohttpd ends a value at a zero byte, and ignores
** the rest of its line. But it parses in place, and turns line ends into zeros.
** So only up to 'most' zeros may lie between the previous value and 'next'. */
static void check_line_end (struct header_survey *survey, const char *next,
                            ptrdiff_t most) {
  static const char zeros[4];
  if (survey->is_before_1_0 && survey->end != NULL && !survey->has_bad_name) {
    ptrdiff_t size = next - survey->end;
    survey->has_zero |= size < 0 || size > most
                        || memcmp (survey->end, zeros, (size_t)size) != 0;
  }
}

static void survey_line (struct header_survey *survey, const char *name,
                         const char *value) {
  size_t size = strlen (name);
  /* Headers that continue on a second line are refused. Before version 1.0,
  ** libmicrohttpd appends the second line to a copy of the header's name. That
  ** copy lies after the value in memory, which 'name > value' detects. */
  survey->has_bad_name |= size == 0 || !http_is_printable (name, size)
                          || (survey->is_before_1_0 && name > value);
  check_line_end (survey, name, 2);
  survey->end = value + strlen (value);
}

static enum MHD_Result survey_item (void *argument, enum MHD_ValueKind kind,
                                    const char *name, const char *value) {
  struct header_survey *survey = argument;
  survey->bytes += ITEM_BYTES;
  if (kind == MHD_HEADER_KIND) {
    survey_line (survey, name, value);
    /* Cookies count twice towards the memory used, because libmicrohttpd parses
    ** a copy of them. */
    survey->bytes += strcasecmp (name, "Cookie") == 0 ? strlen (value) : 0;
    keep_header (survey, name, strlen (name), value);
  }
  return MHD_YES;
}

/* A trailer keeps its whole line in memory, with the spaces around its value.
** Since version 1.0, those at its end follow the zero that ends the value. */
static enum MHD_Result survey_trailer (void *argument, enum MHD_ValueKind kind,
                                       const char *name, const char *value) {
  struct header_survey *survey = argument;
  (void)kind;
  /* Before version 1.0, the last header may be listed among the trailers. */
  if (name < survey->headers->end) {
    return MHD_YES;
  }
  survey_line (survey, name, value);
  if (!survey->has_bad_name) {
    survey->has_zero |= survey->is_before_1_0 && survey->end[1] != '\0';
    survey->bytes += ITEM_BYTES + (size_t)(survey->end - name);
    for (const char *at = survey->end + 1; *at == ' ' || *at == '\t'; at++) {
      survey->bytes++;
    }
  }
  return MHD_YES;
}

static bool check_size (struct http_connection *connection, size_t bytes) {
  struct raft_detail *why = &connection->request.why;
  if (bytes <= HEADERS_MOST) {
    return true;
  }
  (void)raft_fail (why, RAFT_OK, "expected headers of at most %zu bytes, got "
                   "%zu (each header or trailer adds %d, and cookies count "
                   "twice)", HEADERS_MOST, bytes, ITEM_BYTES);
  http_interrupt (connection, MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE,
                  RAFT_ETOO_LARGE, why->text);
  http_connection_become (connection, HTTP_CUT);
  return false;
}

static bool check_lines (struct http_connection *connection,
                         const struct header_survey *survey) {
  if (!check_size (connection, survey->bytes)) {
    return false;
  }
  if (survey->has_bad_name) {
    return http_refuse (connection, 0, RAFT_EMALFORMED, "expected each header "
                        "on one line, with no space before its colon");
  }
  return !survey->has_zero
         || http_refuse (connection, 0, RAFT_EMALFORMED, "expected headers "
                         "without a zero byte, got one");
}

static bool check_framing (struct http_connection *connection) {
  const struct http_headers *headers = &connection->request.headers;
  if (headers->transfer != NULL && headers->length != NULL) {
    return http_refuse (connection, 0, RAFT_EMALFORMED, "expected "
                        "Content-Length or Transfer-Encoding, got both");
  }
  return headers->transfer == NULL
         || strcasecmp (headers->transfer, "chunked") == 0
         || http_refuse (connection, 0, RAFT_EMALFORMED, "expected "
                         "Transfer-Encoding: chunked, got %s",
                         headers->transfer);
}

static bool read_own_headers (struct http_connection *connection) {
  struct http_request *request = &connection->request;
  const char *sender = request->headers.sender;
  const char *bytes = request->headers.batch_bytes;
  if (sender != NULL && !http_read_mark (sender, &request->mark)) {
    return http_refuse (connection, 0, RAFT_EMALFORMED, "Luaraft-Sender: "
                        "expected 16 hex digits, a dot and a number from 1");
  }
  if (bytes != NULL && (!http_read_number (bytes, &request->batch.bytes_most)
                        || request->batch.bytes_most == 0)) {
    return http_refuse (connection, 0, RAFT_EMALFORMED, "Luaraft-Batch-Bytes: "
                        "expected a number from 1");
  }
  return true;
}

bool http_read_headers (struct http_connection *connection,
                        const struct http_line *line) {
  const char *version = line->version;
  size_t size = MHD_get_connection_info (
    connection->library, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size;
  struct header_survey survey = {
    .headers = &connection->request.headers, .bytes = size,
    .is_before_1_0 = connection->daemon->is_before_1_0 };
  (void)MHD_get_connection_values (
    connection->library,
    MHD_HEADER_KIND | MHD_COOKIE_KIND | MHD_GET_ARGUMENT_KIND, survey_item,
    &survey);
  survey.headers->end = line->method + size;
  survey.headers->bytes = survey.bytes;
  check_line_end (&survey, survey.headers->end, 4); /* with the empty line */
  if (!check_lines (connection, &survey)) {
    return false;
  }
  if (survey.repeated != NULL) {
    return http_refuse (connection, 0, RAFT_EMALFORMED, "expected at most one "
                        "header %s, got more", survey.repeated);
  }
  if (survey.headers->host == NULL
      && strcmp (version, MHD_HTTP_VERSION_1_0) != 0) {
    return http_refuse (connection, 0, RAFT_EMALFORMED, "expected the header "
                        "Host, got none");
  }
  /* A proxy that speaks HTTP/1.0 may have passed the chunks on without
  ** understanding them, so what follows is no request (RFC 9112, 6.1). */
  connection->request.is_last = survey.headers->transfer != NULL
                                && strcmp (version, MHD_HTTP_VERSION_1_0) == 0;
  return check_framing (connection) && read_own_headers (connection);
}

bool http_check_trailers (struct http_connection *connection) {
  struct header_survey survey = {
    .headers = &connection->request.headers,
    .bytes = connection->request.headers.bytes,
    .is_before_1_0 = connection->daemon->is_before_1_0 };
  if (survey.headers->transfer == NULL) {
    return true;
  }
  (void)MHD_get_connection_values (connection->library, MHD_FOOTER_KIND,
                                   survey_trailer, &survey);
  return check_lines (connection, &survey);
}
