/* SPDX-License-Identifier: MIT
**
** internal.h - private declarations of a member's log module.
**
** Each log write has a sequence number, its ticket. This includes the writes
** that the engine did not request: those that record a peer's incarnation, or
** that empty the log after a snapshot. The tickets in these three fields of
** struct replica_log always satisfy:
**
**   stepped <= durable <= ticket */

#ifndef RAFT_REPLICA_LOG_INTERNAL_H
#define RAFT_REPLICA_LOG_INTERNAL_H

#include "replica/log/cache.h"
#include "replica/log/descriptors.h"
#include "replica/log/log.h"
#include "replica/replica.h"

/* Maximum number of pending log reads: one per follower, and one for the state
** machine. The factor 3 covers voters, outgoing voters and learners. */
#define REPLICA_LOADS (RAFT_MEMBERS_MAX * 3 + 1)

/* The state that the files in replica/log share. */
struct replica_log {
  struct wal *wal;
  replica_log_opened *opened;
  bool is_opened;          /* opening has ended, even if it failed */
  bool is_usable;
  bool is_closing;
  bool is_closed;
  struct raft_term_run *runs;     /* owns the array recovered.runs */
  size_t runs_size;        /* size of 'runs' in bytes */
  raft_index last;         /* index of the last entry */

  uint64_t ticket;         /* ticket (sequence number) of the newest write */
  uint64_t durable;        /* writes up to this ticket are durable */
  /* The engine has been told that writes up to this ticket are durable. */
  uint64_t stepped;
  /* Ticket of a write whose term and vote are durable while its entries are
  ** still pending. It is reset to 0 once the engine has been told. */
  uint64_t voted;
  /* The writes that the engine did not request: the number of those up to
  ** 'stepped', and the tickets of the later ones. */
  uint64_t others_stepped;
  uint32_t other_count;
  uint64_t reset_ticket;   /* the latest write that empties the log */
  raft_time write_since;   /* start of the wait for the next durable write */
  bool is_full;
  bool is_full_reported;       /* the engine knows that the disk is full */

  struct replica_cache cache;
  /* Memory reserved for the no-op that this member appends on becoming
  ** leader. */
  struct raft_block *noop;
  /* The entries of the message that the engine is handling. */
  struct raft_block *incoming;
  const struct raft_entry *incoming_decoded;
  raft_index incoming_first;
  uint32_t incoming_count;
  struct raft_slice *slices;      /* scratch array for writes and messages */
  size_t slice_capacity;
  uint32_t load_count;     /* number of slots of 'loads' in use */
  /* Load slots at or above this index were never used. */
  uint32_t load_end;

  /* Large fields come last, so that the others share few cache lines. */
  struct replica_descriptors descriptors;
  struct wal_recovered recovered; /* the log's state when opened */
  uint64_t others[REPLICA_PEERS_MAX + 1]; /* one per peer, and one reset */
  struct replica_load loads[REPLICA_LOADS];
};

/* ---- reads.c ---------------------------------------------------------- */
void replica_loads_free (struct replica *replica);

#endif
