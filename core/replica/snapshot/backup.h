/* SPDX-License-Identifier: MIT
**
** backup.h - the state and the internal interface of backup.c, which hands
** snapshot files to clients that make backups. */

#ifndef RAFT_REPLICA_SNAPSHOT_BACKUP_H
#define RAFT_REPLICA_SNAPSHOT_BACKUP_H

#include "replica/replies/replies.h"
#include "wal/snapshot/format.h"

#define REPLICA_BACKUPS_MAX 4 /* limit on concurrent backups */

enum replica_backup_state {
  BACKUP_FREE,
  BACKUP_WAITING, /* waits for a snapshot of at least 'index' */
  BACKUP_OPENING,
  BACKUP_OPEN,    /* waits for the client's next backup_read */
  BACKUP_READING
};

struct replica_backup {
  enum replica_backup_state state;
  bool is_busy; /* 'request' is pending on the disk */
  bool is_open; /* request.file is open */
  bool is_damaged; /* the damage of this file has been reported */
  raft_index index;
  uint64_t offset; /* of the bytes that the client receives next */
  uint64_t file_size;
  struct wal_snapshot_head head; /* zeros until it has been read */
  raft_time idle_at;
  struct replica *replica;
  struct replica_caller caller;
  struct fs_request request;
  struct raft_buffer bytes;
  char name[WAL_SNAPSHOT_NAME];
};

/* Returns 'deadline' or the next deadline of a backup, whichever is earlier. */
raft_time replica_backups_deadline (const struct replica *replica,
                                    raft_time deadline);
/* Called when taking a snapshot has failed. Ends the backups that were waiting
** for it, and sends their clients the error 'status' with the text 'why'. */
void replica_backups_fail (struct replica *replica, int status,
                           const char *why);
/* Ends all backups, because the member is closing. Returns false while a
** request to the disk is still pending. */
bool replica_backups_close (struct replica *replica);
void replica_backups_free (struct replica *replica);

#endif
