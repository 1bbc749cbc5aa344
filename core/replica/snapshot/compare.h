/* SPDX-License-Identifier: MIT
**
** compare.h - snapshots at the same index on all members (mark.c), and the
** comparison of their state hashes (compare.c). For this directory only. */

#ifndef RAFT_REPLICA_SNAPSHOT_COMPARE_H
#define RAFT_REPLICA_SNAPSHOT_COMPARE_H

#include "port/state.h"
#include "wire/message.h"

struct replica;
struct status_map;

struct replica_marks {
  uint64_t bytes;     /* size of entries applied since the last mark */
  raft_index due;     /* a snapshot is to begin at this index; 0: none */
  /* Do not skip the due snapshot, even if another one is being taken. */
  bool is_required;
  bool is_wanted;     /* propose a mark, whatever the size of the log */
  raft_term term;     /* term of the appended mark, until it is applied */
  raft_time again_at; /* no proposal before this time */
};

/* Hashes kept of each member, since members finish at different times. */
#define COMPARE_KEPT 3
#define COMPARE_MEMBERS (RAFT_MEMBERS_MAX * 3) /* voters, outgoing, learners */

struct compare_member {
  raft_id id;                                 /* 0: the slot is free */
  struct wire_state_hash hashes[COMPARE_KEPT]; /* the newest first */
  /* The last index at which that member's hash was compared with ours. */
  raft_index compared;
  bool differs;        /* the hashes differ at that index */
};

struct replica_compare {
  struct compare_member own;
  struct compare_member others[COMPARE_MEMBERS];
  raft_index agreed;   /* last index where our state matched a majority's */
  raft_index outvoted; /* a majority had another state here; 0: never */
  raft_time send_at;   /* when to repeat the newest own hash, or to stop */
  uint32_t requests;   /* comparisons that this process has requested */
  raft_time request_at; /* no further request before this time */
};

RAFT_HIDDEN_BEGIN

/* ---- mark.c ----------------------------------------------------------- */
bool replica_process_marks (struct replica *replica);
raft_time replica_marks_deadline (const struct replica *replica);
/* After how many bytes of entries this member takes a snapshot by itself. */
uint64_t replica_marks_threshold (const struct replica *replica);
/* Whether a compared snapshot is to begin at the applied index. */
bool replica_mark_is_due (const struct replica *replica);
/* Called when the due snapshot has begun, or cannot be taken. */
void replica_mark_clear (struct replica *replica);
/* Makes a leader propose a mark soon. */
void replica_mark_want (struct replica *replica);

/* ---- compare.c -------------------------------------------------------- */
/* The hash of this member's state after entry 'index' is known. */
void replica_compare_own (struct replica *replica, raft_index index,
                          uint64_t hash,
                          const struct machine_state_request *state);
/* The state was replaced by that of another member. */
void replica_compare_reset (struct replica *replica);
bool replica_process_compare (struct replica *replica);
raft_time replica_compare_deadline (const struct replica *replica);
void replica_compare_map (const struct replica *replica,
                          struct status_map *map);

RAFT_HIDDEN_END

#endif
