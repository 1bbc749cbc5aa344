/* SPDX-License-Identifier: MIT
**
** compare.h - all members take a snapshot when they apply a SNAPSHOT entry,
** and then compare the hashes of their states. Unequal hashes prove that the
** states differ only if the hashes are "reliable", that is, independent of how
** a machine happens to save its state. Only files in this directory may include
** this header. */

#ifndef RAFT_REPLICA_SNAPSHOT_COMPARE_H
#define RAFT_REPLICA_SNAPSHOT_COMPARE_H

#include "port/state.h"
#include "wire/message.h"

struct replica;
struct status_map;

struct replica_marks {
  uint64_t bytes;     /* bytes applied since the last SNAPSHOT entry */
  raft_index due;     /* a snapshot is to begin at this index; 0: none */
  /* The snapshot at index 'due' must not be skipped, even if another snapshot
  ** is still being taken. */
  bool is_required;
  /* A member has asked for a comparison, so the leader proposes a SNAPSHOT
  ** entry regardless of the size of the log. */
  bool is_wanted;
  /* The term in which this member appended a SNAPSHOT entry that it has not
  ** applied yet; 0: none. */
  raft_term term;
  raft_time again_at; /* no SNAPSHOT entry is proposed before this time */
};

/* Number of hashes kept per member. Several are needed because members finish
** their snapshots at different times. */
#define COMPARE_KEPT 3
#define COMPARE_MEMBERS (RAFT_MEMBERS_MAX * 3) /* voters, outgoing, learners */

struct compare_member {
  raft_id id;                                 /* 0: the slot is free */
  struct wire_state_hash hashes[COMPARE_KEPT]; /* the newest first */
  /* The last index at which we compared the hash of member 'id' with ours. */
  raft_index compared;
  uint64_t process;    /* that member's start number at that comparison */
  bool differs;        /* the hashes differ at index 'compared' */
};

struct replica_compare {
  struct compare_member own;
  struct compare_member others[COMPARE_MEMBERS];
  raft_index agreed;   /* last index where our state matched a majority's */
  /* The index at which a majority had a different state; 0: never. */
  raft_index outvoted;
  /* When to resend this member's newest hash or, if 'outvoted' is set, when to
  ** stop the member. */
  raft_time send_at;
  /* How many more snapshots may pause commands to get a reliable hash. */
  uint32_t proofs_left;
  uint32_t requests;   /* comparisons that this process has requested */
  raft_time request_at; /* no further request before this time */
};

/* ---- compare.c: marks -------------------------------------------------- */
bool replica_process_marks (struct replica *replica);
raft_time replica_marks_deadline (const struct replica *replica);
/* Returns a threshold in bytes. Once the entries applied since this member's
** last snapshot reach that size, the member takes a snapshot even without a
** SNAPSHOT entry. */
uint64_t replica_marks_threshold (const struct replica *replica);
/* Returns whether a cluster-wide snapshot is due at the applied index. */
bool replica_mark_is_due (const struct replica *replica);
/* Called when the due snapshot has begun, or cannot be taken. */
void replica_mark_clear (struct replica *replica);
/* Claims or releases the activities FREEZE and SAVE. Called when the state of
** the snapshot has changed, or the index at which one is due. */
void replica_take_claim (struct replica *replica);

/* ---- compare.c -------------------------------------------------------- */
/* Records the hash of this member's state after entry 'index', compares it with
** the other members' hashes, and sends it to those members. 'state' is the
** machine's report of how reliable the hash is. */
void replica_compare_own (struct replica *replica, raft_index index,
                          uint64_t hash,
                          const struct machine_state_request *state);
/* Called when another member's snapshot has replaced the local state. */
void replica_compare_reset (struct replica *replica);
/* Returns whether this member's next snapshot must yield a reliable hash, in
** order to confirm or refute a difference between its state and another
** member's. */
bool replica_compare_needs_proof (const struct replica *replica);
bool replica_process_compare (struct replica *replica);
raft_time replica_compare_deadline (const struct replica *replica);
void replica_compare_map (const struct replica *replica,
                          struct status_map *map);

#endif
