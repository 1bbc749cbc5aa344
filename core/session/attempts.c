/* SPDX-License-Identifier: MIT
**
** attempts.c - recognises the attempts of a command that waits. */

#include "session/attempts.h"

#include <string.h>

#include "base/checksum.h"
#include "base/sha256.h"
#include "wire/value.h"

static const uint8_t lua_mark[] = { '\0', 't', 'r', 'y' };

bool session_attempt_read (const struct wire_entry *entry,
                           struct session_attempt *attempt) {
  struct wire_cursor cursor = { entry->payload, entry->payload_size, 0 };
  struct wire_view name, command, ticket;
  uint32_t count;
  if (wire_cursor_array (&cursor, &count) != RAFT_OK
      || wire_cursor_string (&cursor, &name) != RAFT_OK
      || !wire_view_is (name, "line.try")
      || wire_cursor_value (&cursor, &command) != RAFT_OK) {
    return false;
  }
  attempt->checksum = raft_checksum (command.data, command.size, 0);
  attempt->has_ticket = wire_cursor_string (&cursor, &ticket) == RAFT_OK;
  return true;
}

size_t session_attempt_stem_size (struct wire_view key) {
  size_t size = key.size;
  while (size > 0 && key.data[size - 1] >= '0' && key.data[size - 1] <= '9') {
    size--;
  }
  if (size == RAFT_SHA256_DIGITS + 1 && key.data[size - 1] == '-') {
    return size;
  }
  if (size > sizeof lua_mark
      && memcmp (key.data + size - sizeof lua_mark, lua_mark, sizeof lua_mark)
           == 0) {
    return size;
  }
  return 0;
}

struct wire_view session_attempt_stem (struct wire_view first,
                                       enum attempt_form form,
                                       uint8_t buffer[ATTEMPT_STEM_MAX]) {
  if (form == ATTEMPT_HTTP) {
    raft_sha256_hex (first.data, first.size, buffer);
    buffer[RAFT_SHA256_DIGITS] = '-';
    return (struct wire_view){ buffer, RAFT_SHA256_DIGITS + 1 };
  }
  memcpy (buffer, first.data, first.size);
  memcpy (buffer + first.size, lua_mark, sizeof lua_mark);
  return (struct wire_view){ buffer, first.size + sizeof lua_mark };
}
