/* SPDX-License-Identifier: MIT
**
** limits.c - keeps the session table within its limits. */

#include "session/limits.h"

#include "wire/value.h"
#include "wire/version.h"

struct session_bounds session_bounds_of (
  const struct raft_limits *limits) {
  return (struct session_bounds){ .sessions_max = limits->sessions,
                                  .bytes_max = limits->session_bytes,
                                  .result_max = limits->entry_bytes,
                                  .expire_us = limits->session_expire_us };
}

static uint64_t expire_least_recent (struct session_table *table) {
  uint64_t id = table->least_recent->id;
  (void)session_close (table, id);
  return id;
}

uint64_t session_expire_excess (struct session_table *table) {
  if (table->session_count > session_limits (table).sessions) {
    return expire_least_recent (table);
  }
  return 0;
}

void session_take_limits (struct session_table *table,
                          const struct wire_entry *entry) {
  struct wire_cursor cursor = { entry->payload, entry->payload_size, 0 };
  if (wire_session_limits_read (&cursor, &table->logged) != RAFT_OK) {
    table->logged = (struct wire_session_limits){ 0 };
    return;
  }
  while (session_expire_excess (table) != 0) {
  }
}

uint64_t session_trim (struct session_table *table, uint64_t agreed) {
  uint64_t most = session_limits (table).session_bytes;
  uint64_t counted = table->bytes;
  if ((agreed & WIRE_FEATURE_KEEP_SESSIONS) != 0) {
    counted = table->record_count * SESSION_RECORD_BYTES;
  }
  if (counted > most) {
    return expire_least_recent (table);
  }
  while (table->bytes > most) {
    session_free_result (table);
  }
  return 0;
}
