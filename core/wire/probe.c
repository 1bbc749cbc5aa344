/* SPDX-License-Identifier: MIT
**
** probe.c - decodes the latency probes that members send to each other. */

#include "wire/message.h"
#include "wire/value.h"

static bool read_integrity (struct wire_cursor *cursor,
                            struct wire_integrity *to) {
  uint64_t *const fields[] = { &to->kind, &to->first,   &to->last,
                               &to->hash, &to->stopped, &to->stopped_kind };
  for (size_t i = 0; i < WIRE_INTEGRITY_FIELDS; i++) {
    uint64_t most = fields[i] == &to->hash ? UINT64_MAX : RAFT_INDEX_MAX;
    if (wire_cursor_unsigned (cursor, most, fields[i]) != RAFT_OK) {
      return false;
    }
  }
  return wire_integrity_is_sent (to);
}

int wire_probe_read (struct wire_cursor *cursor, struct wire_message *message,
                     struct raft_detail *detail) {
  struct wire_probe *probe = &message->probe;
  raft_time *const times[]
    = { &probe->sent, &probe->report.sync_us, &probe->report.backlog_us,
        &probe->report.round_trip_us, &probe->report.wall };
  int status = wire_cursor_boolean (cursor, &probe->is_answer);
  for (size_t i = 0; i < 5 && status == RAFT_OK; i++) {
    status = wire_cursor_unsigned (cursor, RAFT_INDEX_MAX, times[i]);
  }
  if (status != RAFT_OK) {
    return raft_fail (detail, RAFT_EMALFORMED, "message: a probe must have a "
                      "boolean and five times below 2^53");
  }
  probe->integrity = (struct wire_integrity){ 0 };
  if (cursor->at < cursor->size && !read_integrity (cursor,
                                                    &probe->integrity)) {
    return raft_fail (detail, RAFT_EMALFORMED, "message: expected 8 fields in "
                      "a probe, or also the six numbers of a standing");
  }
  probe->term = message->message.term;
  message->is_probe = true;
  return RAFT_OK;
}
