/* SPDX-License-Identifier: MIT
**
** health.c - /health: whether this member can serve.
**
** Most checks need only the member's status. With the URL parameter 'linear' or
** 'max_lag', the check also sends the member a read request, because only the
** leader knows how far behind a follower is, and only a majority can confirm
** the leader. That request goes through the usual checks for a read, but does
** not query the state machine. */

#include "uv/http/server/internal.h"
#include "uv/http/server/json.h"
#include "wire/value.h"

/* Reads the list "troubles" of a status (replica/trouble.c). */
struct troubles {
  struct wire_cursor cursor;
  uint32_t left;
};

static struct troubles troubles_of (struct wire_view status) {
  struct wire_view list = wire_map_find (status, "troubles");
  struct troubles troubles = { { list.data, list.size, 0 }, 0 };
  (void)wire_cursor_array (&troubles.cursor, &troubles.left);
  return troubles;
}

static bool next_trouble (struct troubles *troubles, struct wire_view *item) {
  return troubles->left-- > 0
         && wire_cursor_value (&troubles->cursor, item) == RAFT_OK;
}

/* Returns the string under 'key' in 'map'; empty if there is none. */
static struct wire_view text_of (struct wire_view map, const char *key) {
  struct wire_view value = wire_map_find (map, key);
  struct wire_cursor cursor = { value.data, value.size, 0 };
  struct wire_view text = { (const uint8_t *)"", 0 };
  (void)wire_cursor_string (&cursor, &text);
  return text;
}

static bool is_equal (struct wire_view a, struct wire_view b) {
  return wire_key_compare (a.data, a.size, b.data, b.size) == 0;
}

/* Returns whether the member's status passes the health check. If not, also
** sends the error response. */
static bool check_status (struct http_connection *connection,
                          struct wire_view status) {
  const struct http_parameters *asked = &connection->request.parameters;
  struct troubles troubles = troubles_of (status);
  struct wire_view item;
  if (asked->leader && !is_equal (wire_map_find (status, "leader"),
                                  wire_map_find (status, "id"))) {
    return http_refuse (connection, 0, RAFT_ENOT_LEADER, "%s",
                        raft_error_text (RAFT_ENOT_LEADER));
  }
  while (!asked->live && next_trouble (&troubles, &item)) {
    struct wire_view code = text_of (item, "code");
    struct wire_view text = text_of (item, "text");
    if (code.size > 0) {
      int error = raft_error_from_name ((const char *)code.data, code.size);
      return http_refuse (connection, 0, error, "%.*s", (int)text.size,
                          (const char *)text.data);
    }
  }
  return true;
}

/* Writes the body of a passed check. It has only the names of the troubles,
** each once, because /health needs no authentication. */
static bool write_healthy (struct raft_buffer *out, struct wire_view status) {
  struct troubles troubles = troubles_of (status);
  struct wire_view item, last = { (const uint8_t *)"", 0 };
  bool ok = http_put (out, "{\"healthy\":true");
  while (ok && next_trouble (&troubles, &item)) {
    struct wire_view name = text_of (item, "name");
    if (!is_equal (name, last)) {
      ok = http_put (out, last.size > 0 ? "," : ",\"troubles\":[")
           && http_json_write_text (out, name);
    }
    last = name;
  }
  return ok && http_put (out, last.size > 0 ? "]}\n" : "}\n");
}

/* A check with a read takes three steps: the status, the read, and the status
** again, from which the response is made. */
void http_health_on_result (struct http_connection *connection,
                            struct wire_view result) {
  static const uint8_t nil = 0xc0, no_params = 0x90;
  struct http_request *request = &connection->request;
  const struct http_parameters *asked = &request->parameters;
  struct wire_query query = { .payload = { &nil, 1 } };
  if (request->step == 2) {
    http_call (connection, "status", (struct wire_view){ &no_params, 1 });
  } else if (!check_status (connection, result)) {
    return;
  } else if (request->step == 1
             && (asked->linear || asked->query.max_age_us > 0)) {
    query.read = !asked->linear  ? WIRE_READ_STALE
                 : asked->leader ? WIRE_READ_LINEAR : WIRE_READ_FOLLOWER;
    query.max_age_us = asked->linear ? 0 : asked->query.max_age_us;
    http_call_query (connection, "check_read", &query);
  } else if (write_healthy (&request->bytes, result)) {
    http_respond (connection);
  } else {
    (void)http_refuse (connection, 0, RAFT_ENOMEM, "out of memory");
  }
}
