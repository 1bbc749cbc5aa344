/* SPDX-License-Identifier: MIT
**
** waiting.c - the option 'is_waiting': the member stands in for a host that has
** no log yet, so that the host answers status and /health. It runs on a scratch
** directory. Its program (lua/raft/node/peers) decides what the status shows:
**
**   show  [reason, founding]   the keys waiting_for and founding
**
** Rule: it connects to no member, and drops each greeting without a refusal.
**       Refusals by two empty hosts would stop the only survivor (is_shut_out).
** Rule: a status that is made after the answer to 'show' has the new values. */

#include <string.h>

#include "replica/common/status_map.h"
#include "replica/inside.h"
#include "replica/members/inside.h"
#include "replica/replies/replies.h"

void replica_admin_show (struct replica *replica,
                         const struct replica_caller *caller,
                         struct wire_view params) {
  struct replica_waiting *waiting = &replica->members->waiting;
  struct raft_slice shown;
  int status = RAFT_ENO_METHOD;
  if (replica->options.is_waiting) {
    status = raft_slice_copy (replica->memory, params.data, params.size,
                              &shown);
  }
  if (status != RAFT_OK) {
    replica_answer_error (replica, caller, status, NULL);
    return;
  }
  raft_slice_release (&waiting->shown);
  waiting->shown = shown;
  replica_answer_number (replica, caller, 0);
}

void replica_waiting_on_greeting (struct replica *replica,
                                  const struct wire_greeting *greeting) {
  struct replica_waiting *waiting = &replica->members->waiting;
  raft_assert (replica->options.is_waiting);
  waiting->greetings++;
  memcpy (waiting->greeter, greeting->address, sizeof waiting->greeter);
}

const char *replica_waiting_refusal (const struct replica *replica,
                                     struct raft_detail *why) {
  const struct raft_slice *shown = &replica->members->waiting.shown;
  struct wire_cursor cursor = { shown->data, shown->size, 0 };
  struct wire_view reason = { (const uint8_t *)"", 0 };
  uint32_t count;
  if (wire_cursor_array (&cursor, &count) == RAFT_OK) {
    (void)wire_cursor_string (&cursor, &reason);
  }
  (void)raft_fail (why, RAFT_OK, "this host has no log yet, and waits for its "
                   "peers%s%.*s", reason.size > 0 ? ": " : "", (int)reason.size,
                   (const char *)reason.data);
  return why->text;
}

void replica_waiting_map (const struct replica *replica,
                          struct status_map *map) {
  static const char *const keys[] = { "waiting_for", "founding" };
  const struct replica_waiting *waiting = &replica->members->waiting;
  struct wire_cursor cursor = { waiting->shown.data, waiting->shown.size, 0 };
  struct wire_view value;
  uint32_t count = 0;
  raft_assert (replica->members->dialled.count == 0);
  (void)wire_cursor_array (&cursor, &count);
  for (uint32_t i = 0; i < count && i < sizeof keys / sizeof keys[0]
                       && wire_cursor_value (&cursor, &value) == RAFT_OK; i++) {
    map_add (map, keys[i],
             raft_buffer_append (&map->values, value.data, value.size));
  }
  map_number (map, "greetings_dropped", waiting->greetings);
  map_text (map, "greeted_by", waiting->greeter);
  map_add (map, "members", wire_value_array (&map->values, 0));
}
