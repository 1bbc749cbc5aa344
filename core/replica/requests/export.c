/* SPDX-License-Identifier: MIT
**
** export.c - sends log entries to an operator's host, which replays them in the
** dry run of an upgrade (lua/raft/internal/member/admin/remote_log.lua).
**
** The request 'read_log' takes a log index, and returns one or more encoded
** entries that start at that index.
**
** Rule: only applied entries are sent, because later entries might still be
**       truncated. */

#include "replica/common/activity.h"
#include "replica/internal.h"
#include "replica/log/log.h"
#include "replica/machine/machine.h"
#include "replica/replies/replies.h"
#include "replica/requests/internal.h"

/* The limits of one answer to read_log. Its entries are read from disk, and a
** log write may have to wait for that read. Small limits keep the wait
** short. */
#define EXPORT_BYTES (256 * 1024)
#define EXPORT_ENTRIES 4096

static void refuse_missing (struct replica *replica,
                            const struct replica_caller *caller) {
  replica_answer_error (replica, caller, RAFT_ENOT_FOUND, "read_log: expected "
                        "an applied entry that is still in the log");
}

static int put_entries (struct raft_buffer *out, const struct wal_load *load) {
  int status = wire_value_array (out, load->loaded);
  for (uint32_t i = 0; i < load->loaded && status == RAFT_OK; i++) {
    status = wire_value_string (out, load->entries[i].data,
                                load->entries[i].size);
  }
  return status;
}

static void on_read (struct wal_load *load) {
  struct replica *replica = load->owner;
  struct replica_export *export = &replica->requests->export;
  bool is_open = replica->state == REPLICA_OPEN;
  replica_enter (replica);
  export->is_busy = false;
  if (is_open && load->status == RAFT_EINVALID) {
    refuse_missing (replica, &export->caller);
  } else if (is_open) {
    int status = load->status != RAFT_OK
                   ? load->status
                   : put_entries (replica_answer_begin (replica), load);
    raft_assert (load->first + load->loaded <= replica_applied (replica) + 1);
    replica_answer_end (replica, &export->caller, status);
  }
  wal_load_free (load);
  replica_leave (replica);
}

void replica_admin_read_log (struct replica *replica,
                             const struct replica_caller *caller,
                             struct wire_view params) {
  struct replica_export *export = &replica->requests->export;
  struct wire_cursor cursor = { params.data, params.size, 0 };
  uint64_t first;
  uint32_t count;
  if (wire_cursor_array (&cursor, &count) != RAFT_OK || count != 1
      || wire_cursor_whole (&cursor, RAFT_INDEX_MAX, &first) != RAFT_OK) {
    replica_answer_error (replica, caller, RAFT_EMALFORMED,
                          "read_log: expected [index]");
  } else if (export->is_busy
             || replica_is_active (replica, ACTIVITY_INSTALL)) {
    replica_answer_error (replica, caller, RAFT_EOVERLOADED, NULL);
  } else if (first > replica_applied (replica)) {
    refuse_missing (replica, caller);
  } else {
    uint64_t rest = replica_applied (replica) - first + 1;
    export->is_busy = true;
    export->caller = *caller;
    export->load = (struct wal_load){
      .first = first, .max_bytes = EXPORT_BYTES, .done = on_read,
      .count = rest < EXPORT_ENTRIES ? (uint32_t)rest : EXPORT_ENTRIES,
      .owner = replica
    };
    replica_log_read (replica, &export->load);
  }
}
