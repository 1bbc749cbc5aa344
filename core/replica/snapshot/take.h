/* SPDX-License-Identifier: MIT
**
** take.h - the state of the snapshot that is being taken (take.c). For this
** directory only. */

#ifndef RAFT_REPLICA_SNAPSHOT_TAKE_H
#define RAFT_REPLICA_SNAPSHOT_TAKE_H

#include "port/machine.h"
#include "replica/replies/replies.h"
#include "replica/snapshot/rate_limit.h"
#include "session/contents.h"
#include "wal/snapshot/format.h"

enum replica_take_state {
  TAKE_IDLE,
  /* The client sessions are being encoded, over several loop iterations.
  ** Meanwhile the member applies no entries. */
  TAKE_ENCODING,
  TAKE_MACHINE,   /* waits for the machine to start or to return bytes */
  TAKE_WRITING,   /* snapshot bytes are being written to the file */
  TAKE_PAUSING,   /* waits for the rate limit or the encoding child process */
  TAKE_NAMING,    /* the file is completed and renamed */
  TAKE_CANCELLING,/* the unfinished file is being deleted */
  TAKE_DROPPING,  /* cancelled: the machine drops its snapshot */
  TAKE_REPORTING,   /* durable, but not yet reported to the engine */
  TAKE_FREEING,/* the encoded sessions are freed, some in each loop
                  iteration */
  TAKE_CLEANING   /* older snapshots are deleted */
};

struct replica_take {
  enum replica_take_state state;
  bool is_asked;            /* take a snapshot, whatever the log's size */
  bool is_busy;             /* a disk or machine request is pending */
  bool is_cleanup_due;
  bool is_interim;          /* only the machine's work has made it due */
  bool is_by_product;       /* as of a backup: not meant to shorten the log */
  int status;               /* result of the last request */
  int failed;               /* why the snapshot failed */
  unsigned cancelled;       /* by upgrades, since the last regular snapshot */
  raft_index index;
  struct replica_caller caller; /* the operator that waits; connection 0:
                                   none */
  /* Size of entries applied since the last regular snapshot. */
  uint64_t log_bytes;
  raft_time began;
  raft_time saved_work_us;  /* replica_work_us at that time */
  raft_time rest_us;        /* least work before the next interim snapshot */
  struct replica_rate_limit rate; /* limits the rate of writing */
  raft_time write_began;    /* when the writer received the current piece */
  uint64_t synced_log_bytes; /* 'log_bytes' at the last sync of the file */
  uint64_t taken;           /* snapshots taken since the process started */
  uint64_t failures;        /* snapshots that failed in that time */
  /* Why the latest snapshot failed; empty once the member has a newer one. */
  struct raft_detail error;
  uint64_t forked;          /* snapshots begun in a child process */
  /* The machine is not asked for more snapshot bytes before this time. */
  raft_time pull_at;
  /* Since when the member waits for the machine's next bytes; 0: it does
  ** not. */
  raft_time asked_at;
  bool has_warned; /* of a stall, during this snapshot */
  struct wal_snapshot_writer writer;
  struct machine_request request;
  /* Sessions are encoded or freed one portion per iteration of the event loop.
  ** True if the current iteration has not handled its portion yet. */
  bool may_continue;
  struct session_meta_writer meta;
  struct fs_request cleanup;
  struct raft_buffer names; /* directory listing; uses raft_memory_plain */
  size_t name_at;
};

struct replica_receive;

/* TAKE_IDLE to TAKE_NAMING: continues with a witness's copy, whose file has
** just been completed or has failed, as if this member had taken it. */
void replica_take_adopt (struct replica *replica,
                         const struct replica_receive *receive);

#endif
