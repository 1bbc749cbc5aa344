/* SPDX-License-Identifier: MIT
**
** internal.h - private declarations of the snapshot module.
**
** Rule: the callback of a disk or machine request only records the result. The
**       process_… functions act on that result later.
** Invariant: a member writes one snapshot file at a time: either its own
**            snapshot, or one that it receives from the leader. */

#ifndef RAFT_REPLICA_SNAPSHOT_INTERNAL_H
#define RAFT_REPLICA_SNAPSHOT_INTERNAL_H

#include "port/machine.h"
#include "replica/replica.h"
#include "replica/replies/replies.h"
#include "replica/snapshot/compare.h"
#include "replica/snapshot/erase.h"
#include "replica/snapshot/rate_limit.h"
#include "replica/snapshot/snapshot.h"
#include "replica/snapshot/take.h"
#include "replica/snapshot/transfer.h"
#include "session/contents.h"
#include "wal/snapshot/format.h"

#define SNAPSHOTS_KEPT 2

struct replica;

/* ---- restoring the machine from a snapshot file ------------------------ */

struct replica_restore {
  struct wal_snapshot_reader reader;
  struct machine_request request;
  struct machine_entry piece;
  bool is_reading;          /* true until 'done' is called */
  bool wants_machine;       /* false: read only the metadata */
  bool has_machine;         /* the machine has started restoring */
  bool has_meta;
  uint64_t next;            /* the next block to read */
  bool is_known;            /* the caller supplied 'meta': do not decode it */
  struct session_meta_reader decoding;
  struct session_meta meta;
  /* The bytes of the last block read that the machine has not received yet. */
  const uint8_t *rest;
  size_t rest_size;
  int status;
  bool is_machine_fault;    /* the machine caused 'status', not the file */
  struct raft_detail detail;
  void (*done) (struct replica *replica, int status);
  /* The callback that was passed to replica_restore_machine. */
  void (*restored) (struct replica *replica);
};

/* ---- choosing a snapshot at startup ------------------------------------ */

struct replica_opening {
  raft_index listed[WAL_SNAPSHOTS_LISTED]; /* snapshot indexes, ascending */
  size_t listed_count;
  /* The last 'wrong_count' snapshots in 'listed' are ignored (choose.c). */
  size_t wrong_count;
  char wrong_name[WAL_SNAPSHOT_NAME]; /* of the one that is being deleted */
  /* The first 'count' snapshots in 'listed' have not been tried yet. They are
  ** tried from the newest (the last) to the oldest. */
  size_t count;
  /* Index of the newest snapshot, damaged or not. The log may lack the entries
  ** that it covers. */
  raft_index newest;
  bool is_busy;             /* a disk request is pending */
  bool is_chosen;
  struct wal_snapshot_head head;
  struct raft_buffer names; /* directory listing; uses raft_memory_plain */
  struct fs_request request;
  struct wal_snapshot_reader reader;
  void (*done) (struct replica *replica);
  struct raft_detail refused; /* why the newest snapshot cannot be used */
};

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

/* A follower that is receiving a snapshot, or the entries after it. */
struct retention_receiver {
  raft_id member;
  raft_term term;   /* of this leader */
  raft_index index; /* it needs the entries after this one */
  uint64_t lag;     /* its least so far, in entries */
  raft_time until;  /* when it is given up, unless 'lag' falls */
};

struct replica_retention {
  raft_time tight_until; /* the disk counts as nearly full before this time */
  bool is_due;           /* the log may hold more than it should */
  raft_time check_at;    /* when to look at the receivers again */
  size_t receiver_count;
  struct retention_receiver receivers[REPLICA_PEERS_MAX];
};

struct replica_history {
  raft_index index;      /* of the third snapshot; 0: none */
  raft_time short_until; /* disk space counts as short before this time */
  bool must_go;          /* space has become short, and nothing is freed yet */
};

/* The state that the files in replica/snapshot share. */
struct replica_snapshots {
  /* If not 0, this member's snapshots are damaged or are to be replaced, and it
  ** needs a snapshot from the leader that covers at least this index. */
  raft_index awaited;
  /* With --replace-state, the end of the log at the start. Otherwise 0. */
  raft_index replaced;
  raft_index index;         /* index of the newest complete snapshot; 0: none */
  raft_index previous;      /* index of the snapshot before it */
  bool is_interim;          /* the newest snapshot is not a regular one */
  bool is_damaged;          /* the newest snapshot could not be read */
  uint64_t bytes;           /* content size of the newest snapshot */
  raft_time time;           /* time of the newest snapshot's last entry */
  raft_time work_us;        /* replica_work_us at that entry */
  struct replica_history history;
  struct replica_retention retention;
  struct replica_erase erase;
  struct replica_opening opening;
  struct replica_restore restore;
  struct replica_take take;
  struct replica_marks marks;
  struct replica_compare compare;
  struct replica_send sends[REPLICA_PEERS_MAX];
  uint32_t send_end;        /* the slots from this one on were never used */
  struct replica_rate_limit send_rate; /* shared by all transfers */
  uint64_t sent;            /* snapshots sent since the process started */
  struct replica_receive receive;
  struct replica_backup backups[REPLICA_BACKUPS_MAX];
};

/* ---- choose.c --------------------------------------------------------- */
void replica_opening_free (struct replica *replica);

/* ---- restore.c -------------------------------------------------------- */
void replica_restore_init (struct replica_restore *restore,
                           struct raft_memory *memory);
/* Restores the machine from the snapshot of 'index'. 'done' is called once,
** when no request to disk or machine is pending any more. Only the metadata is
** read if the machine's own stored state already includes 'index'. */
void replica_restore_start (struct replica *replica, raft_index index,
                            void (*done) (struct replica *replica,
                                          int status));
/* Call this after replica_restore_start to hand over metadata that was decoded
** while receiving the snapshot, so that it is not decoded again. */
void replica_restore_reuse (struct replica *replica,
                            struct session_meta *meta);
/* Gives the member the metadata of the snapshot that replica_restore_start has
** read: the client sessions, the hash of the commands' results, the machine's
** versions and the protocol features. *old receives the previous session
** table. */
void replica_restore_adopt (struct replica *replica,
                            struct session_table *old);
void replica_restore_free (struct replica *replica);

/* ---- take.c ----------------------------------------------------------- */
void replica_take_init (struct replica_take *take,
                        const struct replica *replica);
bool replica_process_take (struct replica *replica);
raft_time replica_take_deadline (const struct replica *replica);
/* Returns how long the machine has returned no part of its snapshot, or 0 if
** that is within the limit apply_stall. */
raft_time replica_take_stall_us (const struct replica *replica);
/* Called while the member closes. Returns false if a request is pending. */
bool replica_take_close (struct replica *replica);
void replica_take_free (struct replica *replica);
/* Called when a snapshot begins or is installed: the work so far is saved. */
void replica_interim_reset (struct replica *replica);

/* ---- request.c -------------------------------------------------------- */
/* Called when a snapshot has been taken. Sends its index to the operator that
** asked for it, if any. */
void replica_take_done (struct replica *replica);
/* Reports that the snapshot being taken has failed, to those who wait for it
** and in the status. */
void replica_take_abandoned (struct replica *replica, const char *why);
/* Called when using the snapshot 'index' has failed with 'status'. Reports a
** file that is damaged or missing, and replaces it if it is the newest. */
void replica_take_if_damaged (struct replica *replica, raft_index index,
                              int status, const char *why);
/* Returns 'deadline' or the next deadline of a backup, whichever is earlier. */
raft_time replica_backups_deadline (const struct replica *replica,
                                    raft_time deadline);
/* Ends all backups, because the member is closing. Returns false while a
** request to the disk is still pending. */
bool replica_backups_close (struct replica *replica);
void replica_backups_free (struct replica *replica);

/* ---- send.c ----------------------------------------------------------- */
raft_time replica_sends_deadline (const struct replica *replica);
bool replica_sends_close (struct replica *replica);
void replica_sends_free (struct replica *replica);

/* ---- receive.c -------------------------------------------------------- */
void replica_receive_init (struct replica_receive *receive,
                           struct raft_memory *memory);
bool replica_process_receive (struct replica *replica);
raft_time replica_receive_deadline (const struct replica *replica);
bool replica_receive_close (struct replica *replica);
void replica_receive_free (struct replica *replica);
/* Empties the log so that it continues after a snapshot; 'meta' is the
** snapshot's metadata. The caller must first set the term, the vote, 'first'
** and 'reset_term' in *write. Errors: RAFT_ENOMEM. */
int replica_reset_log (struct replica *replica, struct wal_write *write,
                       const struct session_meta *meta);
raft_time replica_copy_deadline (const struct replica *replica);
void replica_copy_on_time (struct replica *replica);

/* ---- retention.c ------------------------------------------------------- */
/* Called when 'member' reports progress with the snapshot of 'index'. */
void replica_retention_on_receiver (struct replica *replica, raft_id member,
                                    raft_index index);
/* Returns the index after which receivers need all entries; 0: none does. */
raft_index replica_retention_needed (struct replica *replica);
bool replica_retention_is_tight (const struct replica *replica);
/* Makes replica_process_retention apply the limits again. */
void replica_retention_review (struct replica *replica);
/* Shortens the log, if that is due. Called while no snapshot is being taken. */
void replica_process_retention (struct replica *replica);
/* Returns the bytes of entries between two regular snapshots. */
uint64_t replica_marks_interval (const struct replica *replica);
/* Called when a snapshot has found the disk full. Returns whether any files
** will go. */
bool replica_history_make_room (struct replica *replica);
/* Frees the space, if that is due. Called while no snapshot is being taken. */
void replica_process_history (struct replica *replica);
/* Returns the snapshot before the newest, or 0 if that is not kept. */
raft_index replica_snapshot_previous (const struct replica *replica);
void replica_cleanup_begin (struct replica *replica);
void replica_cleanup_next (struct replica *replica);
/* Schedules the removal of old snapshot files, and of an unfinished one. */
void replica_take_cleanup (struct replica *replica);

#endif
