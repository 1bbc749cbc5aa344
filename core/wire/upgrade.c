/* SPDX-License-Identifier: MIT
**
** upgrade.c - decodes the messages that coordinate machine upgrades. */

#include "wire/upgrade.h"

#include "wire/message.h"

int wire_upgrade_read (struct wire_cursor *cursor, struct wire_message *message,
                       struct raft_detail *detail) {
  struct wire_upgrade_report *report = &message->upgrade;
  uint64_t *const numbers[]
    = { &report->index, &report->hash, &report->parts.name,
        &report->parts.options, &report->parts.limits };
  uint64_t subject;
  int status = wire_cursor_unsigned (cursor, WIRE_UPGRADE_CODE, &subject);
  for (size_t i = 0; i < 5 && status == RAFT_OK; i++) {
    status = wire_cursor_unsigned (cursor, UINT64_MAX, numbers[i]);
  }
  if (status != RAFT_OK || wire_cursor_string (cursor, &report->text) != RAFT_OK
      || (report->text.size > WIRE_UPGRADE_TEXT_MAX
          && subject != WIRE_UPGRADE_REQUEST && subject != WIRE_UPGRADE_CODE
          && (subject != WIRE_UPGRADE_ANSWER || report->error != 0))
      || (subject == WIRE_UPGRADE_ANSWER && report->error > UINT8_MAX)) {
    return raft_fail (detail, RAFT_EMALFORMED, "message: a report of an "
                      "upgrade must have a subject, five numbers and a string");
  }
  report->term = message->message.term;
  report->subject = (enum wire_upgrade_subject)subject;
  message->is_upgrade = true;
  return RAFT_OK;
}
