/* SPDX-License-Identifier: MIT
**
** health.c - /health: whether this member can serve.
**
** Most checks need only the member's status. With the URL parameter 'linear' or
** 'max_lag', the check also sends the member a read request, because only the
** leader knows how far behind a follower is, and only a majority can confirm
** the leader. That request goes through the usual checks for a read, but does
** not query the state machine. */

#include "uv/http/server/inside.h"
#include "uv/http/server/json.h"
#include "wire/value.h"

/* Returns the number or boolean stored under 'key' in the status, or 0 if the
** key is missing. */
static int64_t status_number (struct wire_view status, const char *key) {
  struct wire_cursor cursor = { status.data, status.size, 0 };
  struct wire_value value;
  struct wire_view name;
  uint32_t count = 0;
  (void)wire_cursor_map (&cursor, &count);
  while (count-- > 0 && wire_cursor_string (&cursor, &name) == RAFT_OK) {
    if (wire_key_compare (name.data, name.size, key, strlen (key)) == 0
        && wire_cursor_next (&cursor, &value) == RAFT_OK) {
      return value.type == WIRE_BOOLEAN   ? value.boolean
             : value.type == WIRE_INTEGER ? value.integer : 0;
    }
    (void)wire_cursor_skip (&cursor);
  }
  return 0;
}

/* Returns whether the member's status passes the health check. If not, also
** sends the error response. */
static bool check_status (struct http_connection *connection,
                          struct wire_view status) {
  static const struct {
    char key[20];
    int error;
    char text[48];
  } troubles[] = {
    { "snapshot_awaited", RAFT_ETOO_STALE, "this member waits for a snapshot" },
    { "apply_stalled", RAFT_EOVERLOADED, "this member's machine is stalled" },
    { "sync_stalled", RAFT_EOVERLOADED, "this member's disk is stalled" },
  };
  const struct http_parameters *asked = &connection->request.parameters;
  int64_t leader = status_number (status, "leader");
  if (asked->leader && leader != status_number (status, "id")) {
    return http_refuse (connection, 0, RAFT_ENOT_LEADER, "%s",
                        raft_error_text (RAFT_ENOT_LEADER));
  }
  if (asked->live) {
    return true;
  }
  for (size_t i = 0; i < sizeof troubles / sizeof troubles[0]; i++) {
    if (status_number (status, troubles[i].key) != 0) {
      return http_refuse (connection, 0, troubles[i].error, "%s",
                          troubles[i].text);
    }
  }
  return leader != 0 || http_refuse (connection, 0, RAFT_ENOT_LEADER,
                                     "this member knows no leader");
}

void http_health_on_result (struct http_connection *connection,
                            struct wire_view result) {
  static const uint8_t nil = 0xc0;
  struct http_request *request = &connection->request;
  const struct http_parameters *asked = &request->parameters;
  struct wire_query query = { .question = { &nil, 1 } };
  bool is_status = request->step == 1;
  if (is_status && !check_status (connection, result)) {
    return;
  }
  if (is_status && (asked->linear || asked->query.max_age_us > 0)) {
    query.read = !asked->linear  ? WIRE_READ_STALE
                 : asked->leader ? WIRE_READ_LINEAR : WIRE_READ_FOLLOWER;
    query.max_age_us = asked->linear ? 0 : asked->query.max_age_us;
    http_call_query (connection, "check_read", &query);
  } else if (http_put (&request->bytes, "{\"healthy\":true}\n")) {
    http_respond (connection);
  } else {
    (void)http_refuse (connection, 0, RAFT_ENOMEM, "out of memory");
  }
}
