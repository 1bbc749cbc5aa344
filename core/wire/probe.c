/* SPDX-License-Identifier: MIT
**
** probe.c - decodes the latency probes that members send to each other. */

#include "wire/message.h"
#include "wire/value.h"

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
  probe->term = message->message.term;
  message->is_probe = true;
  return RAFT_OK;
}
