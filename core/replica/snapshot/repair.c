/* SPDX-License-Identifier: MIT
**
** repair.c - makes --repair start from the last good snapshot, if a replay has
** differed. history.c keeps that snapshot, and the log after it.
**
** Rule: a member that cannot start there starts as without this file.
** Rule: the later snapshots hold the wrong state. They are durably deleted
**       before the member opens, because its replay may end the trouble. A
**       later start would then trust them. The log has all their entries. */

#include "replica/snapshot/repair.h"

#include "replica/inside.h"
#include "replica/log/log.h"
#include "replica/machine/standing.h"
#include "replica/snapshot/inside.h"

/* Makes choose.c try the oldest 'count' snapshots, and ignore the others. */
static void consider (struct replica_opening *opening, size_t count) {
  opening->count = count;
  opening->wrong_count = opening->listed_count - count;
  opening->newest = count > 0 ? opening->listed[count - 1] : 0;
  opening->is_chosen = false;
}

bool replica_repair_rewind (struct replica *replica) {
  struct replica_opening *opening = &replica->snapshots->opening;
  raft_index first = replica_standing_stored_from (replica);
  size_t count = opening->listed_count;
  if (!replica->options.is_repair || replica->options.replaces_state
      || first == 0 || opening->newest < first) {
    return false;
  }
  while (count > 0 && opening->listed[count - 1] >= first) {
    count--;
  }
  consider (opening, count);
  return true;
}

void replica_repair_fall_back (struct replica *replica) {
  struct replica_opening *opening = &replica->snapshots->opening;
  if (opening->wrong_count > 0 && replica_recovered (replica)->base_index > 0) {
    replica_warn (replica, "the repair starts from the wrong state, because "
                  "the last good snapshot or the log after it is gone: see "
                  "replay_differs in troubles.md");
    consider (opening, opening->listed_count);
  }
}

/* ---- deleting the wrong snapshots -------------------------------------- */

static void on_done (struct fs_request *request);

static void submit (struct replica *replica, enum fs_operation operation) {
  struct replica_opening *opening = &replica->snapshots->opening;
  opening->is_busy = true;
  opening->request = (struct fs_request){
    .operation = operation, .name = opening->wrong_name, .done = on_done,
    .owner = replica
  };
  replica->options.fs->submit (replica->options.fs, &opening->request);
}

static void go_on (struct replica *replica, const struct fs_request *finished) {
  if (finished->status != RAFT_OK) {
    struct raft_detail why;
    (void)raft_fail (&why, finished->status, "%s holds the wrong state, and "
                     "cannot be deleted: %s", finished->name,
                     raft_error_text (finished->status));
    replica_stop (replica, finished->status, why.text);
  } else if (finished->operation == FS_REMOVE) {
    submit (replica, FS_SYNC_DIRECTORY);
  } else {
    replica_repair_finish (replica);
  }
}

static void on_done (struct fs_request *request) {
  struct replica *replica = request->owner;
  replica_enter (replica);
  replica->snapshots->opening.is_busy = false;
  if (replica->state == REPLICA_OPENING) {
    go_on (replica, request);
  }
  replica_leave (replica);
}

void replica_repair_finish (struct replica *replica) {
  struct replica_opening *opening = &replica->snapshots->opening;
  if (opening->wrong_count == 0) {
    opening->done (replica);
    return;
  }
  opening->wrong_count--;
  opening->listed_count--;
  wal_snapshot_name (opening->listed[opening->listed_count],
                     opening->wrong_name);
  submit (replica, FS_REMOVE);
}
