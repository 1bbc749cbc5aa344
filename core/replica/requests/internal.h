/* SPDX-License-Identifier: MIT
**
** internal.h - private declarations of the module that serves requests. */

#ifndef RAFT_REPLICA_REQUESTS_INTERNAL_H
#define RAFT_REPLICA_REQUESTS_INTERNAL_H

#include "replica/replies/overload.h"
#include "replica/requests/cancelled_keys.h"
#include "replica/requests/lag.h"
#include "replica/requests/fair_queue.h"
#include "replica/requests/queue.h"
#include "replica/requests/reads.h"
#include "replica/requests/requests.h"
#include "replica/requests/runaway.h"
#include "wal/wal.h"
#include "wire/entry.h"
#include "wire/rpc.h"

/* The state of an operator's request for log entries (export.c). */
struct replica_export {
  bool is_busy; /* the disk read 'load' is pending */
  struct wal_load load;
  struct replica_caller caller;
};

/* When the reads that wait must be looked at again (query.c). */
struct replica_waits {
  raft_time sweep_at;
  raft_index lowest_index; /* that a stale read waits for */
  raft_term term;          /* at the last sweep */
  /* A follower's newest entry, while it is durable and not known as committed;
  ** when the follower next asks the leader, and the pause before that. */
  raft_index uncommitted;
  raft_time ask_at;
  raft_time ask_pause_us;
};

/* The pace of followed queries (query.c). */
struct replica_follows {
  raft_time next_at; /* no query gets its turn before this time */
  uint64_t reruns;   /* since the start */
};

struct replica_features {
  uint64_t proposed;  /* features that this leader proposed in 'term' */
  raft_term term;
  raft_time again_at; /* when to retry a refused proposal */
};

struct replica_ticks {
  raft_term term;        /* the term to which the other fields belong */
  raft_time since;       /* when the counting began in that term */
  raft_time counted_us;  /* steady time since the last tick */
  raft_time counted_at;  /* when that count was last updated */
  raft_time tried_at;    /* when the last tick was appended, or refused */
  raft_index pending;    /* index of the last tick */
  raft_index applied;    /* the applied index at 'progress_at' */
  /* When the member last applied an entry, or had none to apply. */
  raft_time progress_at;
};

/* The state that the files in replica/requests share. */
struct replica_requests {
  struct replica_queue queue;
  struct replica_fair_queue fair_queue;
  struct cancelled_keys *cancelled_keys; /* NULL: there are none */
  struct replica_reads reads;
  struct replica_waits waits;
  struct replica_follows follows;
  struct replica_lag lag;
  struct replica_runaway runaway;
  struct replica_features features;
  struct replica_ticks ticks;
  uint64_t *ids;             /* ids of the reads passed to the engine */
  size_t id_capacity;
  struct raft_block *batch;  /* entries of the batch being proposed */
  size_t batch_first;        /* the batch's start in queue.proposals */
  size_t batch_count;
  struct replica_export export;
};

/* ---- sender.c --------------------------------------------------------- */
/* Returns whether the leader may answer a retry from 'client' with the result
** of an earlier attempt in 'session', instead of appending a new entry. The
** result is false if another client may own that session. */
bool replica_sender_may_join (const struct replica *replica, uint64_t session,
                              struct wire_view client);
/* Checks the session, client name and idempotency key of an entry that the
** leader is to propose, and removes the client's name if the entry does not
** need to store the name. Fails with RAFT_EDENIED if another client owns the
** session, and with RAFT_EUNSUPPORTED if the stored format cannot hold the key.
** Fails with RAFT_EOVERLOADED if there are too many keys, or if the leader is
** about to switch to stored format 2. Except in that last case, *why explains
** the error. */
int replica_sender_check (struct replica *replica, struct wire_entry *entry,
                          raft_id follower, struct raft_detail *why);
/* Sets entry->first_sent for a repetition with a key. Errors, explained in
** *why: RAFT_EOVERLOADED (the leader cannot judge the age yet),
** RAFT_EKEY_EXPIRED. */
int replica_sender_take_age (const struct replica *replica,
                             struct wire_entry *entry, uint64_t age_ms,
                             struct raft_detail *why);
/* Returns the keep_us for an entry that has got its time. */
raft_time replica_sender_keep_us (const struct replica *replica,
                                  const struct wire_entry *entry);

/* ---- query.c ---------------------------------------------------------- */
/* Writes to *why that this member has not applied 'index' yet. Returns
** RAFT_ETOO_STALE. */
int replica_explain_behind (const struct replica *replica, raft_index index,
                            struct raft_detail *why);
/* Makes the read in 'slot' wait in 'state'. READ_PARKED needs its 'topic'.
** Refuses the read if too many wait. */
void replica_wait (struct replica *replica, uint32_t slot,
                   enum read_state state);

#endif
