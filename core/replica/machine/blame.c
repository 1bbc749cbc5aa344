/* SPDX-License-Identifier: MIT
**
** blame.c - names the call in which the machine has halted or stalls.
**
** If the user's code hangs or stops the member, the operator needs to know
** which call it was, and what to do. The machine records how far it has got in
** a request, and this file turns that into a message with the handler's name,
** the entry's index and advice. */

#include "replica/internal.h"
#include "replica/machine/internal.h"
#include "replica/slow.h"
#include "wire/value.h"

#define NAME_BYTES 32

/* Returns the handler's name: the first element of a list, or the field "op" of
** a map. A client chose it, so it is empty unless it is short and printable. */
static struct wire_view handler_of (const struct machine_entry *entry) {
  struct wire_view none = { NULL, 0 }, name;
  struct wire_cursor cursor = { entry->payload, entry->payload_size, 0 };
  uint32_t count;
  if (wire_cursor_array (&cursor, &count) != RAFT_OK) {
    name = wire_map_find ((struct wire_view){ cursor.data, cursor.size }, "op");
    cursor = (struct wire_cursor){ name.data, name.size, 0 };
  }
  if (wire_cursor_string (&cursor, &name) != RAFT_OK
      || name.size > NAME_BYTES) {
    return none;
  }
  for (size_t i = 0; i < name.size; i++) {
    if (name.data[i] <= ' ' || name.data[i] > '~') {
      return none;
    }
  }
  return name;
}

struct raft_detail replica_name_call (const struct machine_request *request) {
  size_t begun = request->begun;
  struct raft_detail text, name = { "" };
  const struct machine_entry *entry;
  struct wire_view handler;
  if (begun == 0 || begun > request->entry_count) {
    (void)raft_fail (&text, RAFT_OK, "%s", begun == 0 ? "a call" : "next_tick");
    return text;
  }
  entry = &request->entries[begun - 1];
  handler = handler_of (entry);
  if (handler.size > 0) {
    (void)raft_fail (&name, RAFT_OK, " '%.*s'", (int)handler.size,
                     (const char *)handler.data);
  }
  if (request->operation == MACHINE_QUERY) {
    (void)raft_fail (&text, RAFT_OK, "the query%s", name.text);
  } else {
    (void)raft_fail (&text, RAFT_OK, "the %s%s of entry %llu",
                     entry->is_tick ? "tick" : "command", name.text,
                     (unsigned long long)entry->index);
  }
  return text;
}

/* A command is in the log, so it runs again at every start. */
static struct raft_detail way_out (const struct replica *replica) {
  struct raft_detail text = { "; if that is a bug, serve a corrected file" };
  if (replica_versions (replica)->current.number != 0
      || replica_first_version_index (replica) != 0) {
    (void)raft_fail (&text, RAFT_OK, "; if that is a bug, serve a corrected "
                     "file with --repair %llu",
                     (unsigned long long)replica->machine->version);
  }
  return text;
}

void replica_stop_in_call (struct replica *replica,
                           const struct machine_request *request) {
  const char *cause = request->message[0] != '\0'
                        ? request->message : raft_error_text (request->status);
  struct raft_detail why;
  if (request->state.in_background && request->begun > 0) {
    (void)raft_fail (&why, RAFT_OK, "%s, in %s%s", cause,
                     replica_name_call (request).text, way_out (replica).text);
    cause = why.text;
  }
  replica_stop (replica, request->status, cause);
}

void replica_warn_of_call (struct replica *replica,
                           const struct machine_request *request,
                           const char *place) {
  struct raft_detail why, advice = { "" };
  if (request->operation == MACHINE_APPLY) {
    advice = way_out (replica);
  }
  (void)raft_fail (&why, RAFT_OK, "the machine is stalled in %s%s%s%s",
                   replica_name_call (request).text,
                   place[0] != '\0' ? ", at " : "", place, advice.text);
  replica_warn (replica, why.text);
}
