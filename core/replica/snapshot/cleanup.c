/* SPDX-License-Identifier: MIT
**
** cleanup.c - deletes older snapshots, in the last state of take.c. */

#include <string.h>

#include "replica/inside.h"
#include "replica/machine/versions.h"
#include "replica/snapshot/inside.h"

static void on_swept (struct fs_request *request) {
  struct replica *replica = request->owner;
  replica_enter (replica);
  replica->snapshots->take.is_busy = false;
  if (request->operation == FS_SYNC_DIRECTORY && request->status != RAFT_OK) {
    /* That may have lost any new name, also that of a log segment. */
    replica_stop (replica, request->status, "the sync of the directory after "
                  "the removal of a snapshot has failed");
  }
  replica_leave (replica);
}

/* The two newest snapshots are kept. But the older of the two is deleted if
** version 1 of the machine's code was logged between them. Starting from the
** older snapshot would replay entries from before that version, and the log
** does not say which code applied those entries. */
raft_index replica_snapshot_previous (const struct replica *replica) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  raft_index version = replica_versions_since (replica);
  if (snapshots->previous < version && version <= snapshots->index) {
    return 0;
  }
  return snapshots->previous;
}

static bool keeps (struct replica *replica, raft_index index) {
  return index == replica->snapshots->index
         || index == replica_snapshot_previous (replica)
         || replica_history_adopt (replica, index)
         || replica_history_is_good (replica, index);
}

/* Returns whether a file is an abandoned, unfinished snapshot. The caller can
** safely delete it, because no new snapshot starts while old files are being
** deleted. */
static bool is_leftover (const struct replica *replica, const char *name) {
  return replica->snapshots->receive.state == RECEIVE_IDLE
         && strcmp (name, WAL_SNAPSHOT_NEW) == 0;
}

/* If a file cannot be deleted now, deletion is retried after the next
** snapshot. */
void replica_cleanup_next (struct replica *replica) {
  struct replica_take *take = &replica->snapshots->take;
  while (take->name_at < take->names.size) {
    const char *name = (const char *)take->names.data + take->name_at;
    raft_index index = wal_snapshot_index (name);
    take->name_at += strlen (name) + 1;
    if (is_leftover (replica, name)
        || (index != 0 && !keeps (replica, index))) {
      take->cleanup.operation = FS_REMOVE;
      take->cleanup.name = name;
      take->is_busy = true;
      replica->options.fs->submit (replica->options.fs, &take->cleanup);
      return;
    }
  }
  /* A file system may reuse the space only once the removal is durable. */
  if (take->cleanup.operation == FS_REMOVE
      && replica_retention_is_tight (replica)) {
    take->cleanup.operation = FS_SYNC_DIRECTORY;
    take->is_busy = true;
    replica->options.fs->submit (replica->options.fs, &take->cleanup);
    return;
  }
  raft_buffer_free (&take->names);
  take->state = TAKE_IDLE;
}

void replica_cleanup_begin (struct replica *replica) {
  struct replica_take *take = &replica->snapshots->take;
  take->is_cleanup_due = false;
  take->state = TAKE_CLEANING;
  take->is_busy = true;
  take->name_at = 0;
  memset (&take->cleanup, 0, sizeof take->cleanup);
  take->cleanup.operation = FS_LIST;
  take->cleanup.bytes = &take->names;
  take->cleanup.done = on_swept;
  take->cleanup.owner = replica;
  replica->options.fs->submit (replica->options.fs, &take->cleanup);
}

void replica_take_cleanup (struct replica *replica) {
  replica->snapshots->take.is_cleanup_due = true;
}
