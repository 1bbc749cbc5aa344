/* SPDX-License-Identifier: MIT
**
** result_hash.h - compares the results of members by hashes.
**
** Each member hashes all its results. At indexes that are multiples of an
** interval (points) it reports the hash to the leader. It also keeps the
** hashes at the latest indexes (the trail), which show the first entry whose
** result differs. These functions do no I/O.
**
** Rule: a point is decided when a majority of the voters has reported the same
**       hash; members with another hash are wrong. It is undecidable when no
**       hash can reach a majority any more. */

#ifndef RAFT_REPLICA_RESULT_HASH_H
#define RAFT_REPLICA_RESULT_HASH_H

#include "base/types.h"
#include "raft/raft.h"

#define DIGEST_POINTS 8 /* points kept; older ones are not compared */

#define DIGEST_KEPT 2048 /* indexes of a trail that are kept: 8 points of
                            256 */
#define DIGEST_SENT 256  /* indexes of a trail that are sent */

/* The hashes at the indexes (last - count, last], 8 bytes each,
** little-endian. */
struct digest_trail {
  raft_index last;
  uint32_t count;
  uint8_t bytes[DIGEST_SENT * 8];
};

/* The first index whose result differs is in [lo, hi]. It is known exactly if
** lo equals hi. */
struct digest_difference {
  raft_index lo;
  raft_index hi;
  uint64_t own;   /* hash at hi; both 0: the trail does not reach it */
  uint64_t other;
};

struct digest_point {
  raft_index index; /* 0: none */
  uint64_t hash;
};

struct replica_digest_report {
  raft_id member;
  uint64_t hash;
};

enum digest_state { DIGEST_OPEN, DIGEST_DECIDED, DIGEST_UNDECIDABLE };

struct digest_poll {
  raft_index index; /* 0: none */
  enum digest_state state;
  uint64_t hash;    /* the majority's hash, if decided */
  bool is_reported;     /* the decision was sent to all that reported */
  /* The majority's trail if the point is decided; otherwise the first trail
  ** that a member sent. */
  struct digest_trail trail;
  uint32_t count;
  struct replica_digest_report reports[RAFT_MEMBERS_MAX];
};

struct replica_digest {
  uint64_t interval;   /* entries between two points */
  uint64_t hash;       /* over all results so far */
  bool is_partial;     /* some results are missing, because the machine
                          started with a later state: the hash is not
                          compared */
  raft_index compared; /* the last point with the hash of a majority */
  raft_index diverged; /* undecidable since this index or an earlier one */
  struct digest_point points[DIGEST_POINTS]; /* own points, by slot */
  struct digest_poll polls[DIGEST_POINTS];   /* reports that a leader has
                                                got */
  raft_index kept_from;  /* hashes of [kept_from, kept_end) are kept */
  raft_index kept_end;
  uint64_t kept[DIGEST_KEPT];                /* by slot */
};

RAFT_HIDDEN_BEGIN

void replica_digest_init (struct replica_digest *digest, uint64_t interval);

/* Adds the result of one command: its status, and its value if the status is
** 0. */
void replica_digest_result (struct replica_digest *digest, raft_index index,
                            int status, const uint8_t *data, size_t size);
/* All results up to 'index' were added. Returns whether members compare their
** hashes at this index. */
bool replica_digest_reached (struct replica_digest *digest, raft_index index);
/* This member's point at an index. NULL: there is none, or it is too old. */
const struct digest_point *replica_digest_point_at (
  const struct replica_digest *digest, raft_index index);
/* Copies this member's latest result hashes up to index 'last' into *trail. The
** trail is empty if the hash at 'last' is no longer kept. */
void replica_digest_trail (const struct replica_digest *digest,
                           raft_index last, struct digest_trail *trail);
/* Finds where this member's results differ from those of another trail, if the
** last hashes differ. */
struct digest_difference
replica_digest_difference (const struct replica_digest *digest,
                           const struct digest_trail *trail);
/* Stores the trail that came with a report. */
void replica_digest_store_trail (struct digest_poll *poll, uint64_t hash,
                                 const struct digest_trail *trail);

/* Removes the reports of all members, when this member becomes leader. */
void replica_digest_polls_clear (struct replica_digest *digest);
/* A member reports its hash. NULL: the point is too old, or the member is no
** voter. */
struct digest_poll *replica_digest_report (struct replica_digest *digest,
                                           const struct raft_id_set *voters,
                                           raft_id member, raft_index index,
                                           uint64_t hash);

RAFT_HIDDEN_END

#endif
