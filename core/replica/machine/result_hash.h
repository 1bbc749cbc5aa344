/* SPDX-License-Identifier: MIT
**
** result_hash.h - compares the results of members by hashes.
**
** Each member keeps a running hash of the results of all commands. At regular
** log indexes, called comparison indexes or "points", the member reports that
** hash to the leader, which collects the reports in a "poll". A member also
** keeps the value that the hash had after each recent entry (the "trail").
** Comparing two members' trails shows the first entry whose result differs.
** These functions do no I/O.
**
** Rule: a point is decided when a majority of the voters has reported the same
**       hash; members with another hash are wrong. A point is undecidable when
**       no hash can reach a majority any more. */

#ifndef RAFT_REPLICA_RESULT_HASH_H
#define RAFT_REPLICA_RESULT_HASH_H

#include "base/types.h"
#include "raft/raft.h"

/* Members compare result hashes at regular indexes. Only this many of the
** latest such indexes are tracked. */
#define DIGEST_POINTS 8

/* Number of recent entries for which the hash is kept: enough for 8 intervals
** of 256 entries. */
#define DIGEST_KEPT 2048
#define DIGEST_SENT 256  /* Maximum number of hashes in a trail that is sent. */

/* The result hashes at the 'count' consecutive log indexes that end at 'last'.
** Each hash takes 8 bytes, in little-endian order. */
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
  /* This member's and the other member's hash at 'hi'. Both are 0 if no
  ** difference was found among the hashes that are still kept. */
  uint64_t own;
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
  /* Set once the leader has sent the majority's hash to the members that had
  ** reported theirs. */
  bool is_reported;
  /* The trail that ends at 'index'. At first this is the first trail that a
  ** member reported. Once the poll is decided, a trail that ends with the
  ** majority's hash replaces that first trail. */
  struct digest_trail trail;
  uint32_t count;
  struct replica_digest_report reports[RAFT_MEMBERS_MAX];
};

struct replica_digest {
  uint64_t interval;   /* number of entries between two comparisons */
  uint64_t hash;       /* running hash of all results so far */
  /* Set if the hash lacks some results, because the member skipped commands
  ** that the machine's state on disk already included. Such a hash is not
  ** compared. */
  bool is_partial;
  /* The last index at which this member's hash matched the majority's. */
  raft_index compared;
  /* The first index at which members' results are known to differ. This field
  ** is valid while replica_digest_is_split is true. The difference may have
  ** begun earlier. */
  raft_index diverged;
  /* This member's hashes at the latest comparison indexes. */
  struct digest_point points[DIGEST_POINTS];
  raft_index kept_from;  /* hashes of [kept_from, kept_end) are kept */
  raft_index kept_end;
  /* On a leader, the hashes that members have sent for the latest comparison
  ** indexes. replica_digest_init zeroes only the fields before this one. */
  struct digest_poll polls[DIGEST_POINTS];
  uint64_t kept[DIGEST_KEPT];                /* at index % DIGEST_KEPT */
};

void replica_digest_init (struct replica_digest *digest, uint64_t interval);

/* Adds the result of the command at 'index' to the running hash: its status,
** and its value ('data') if the status is 0. */
void replica_digest_result (struct replica_digest *digest, raft_index index,
                            int status, const uint8_t *data, size_t size);
/* Records that all results up to 'index' were added. Returns whether members
** compare their hashes at this index. */
bool replica_digest_reached (struct replica_digest *digest, raft_index index);
/* Returns this member's hash at a comparison index, or NULL if that hash is not
** known yet or no longer kept. */
const struct digest_point *replica_digest_point_at (
  const struct replica_digest *digest, raft_index index);
/* Copies this member's latest result hashes up to index 'last' into *trail. The
** trail is empty if the hash at 'last' is no longer kept. */
void replica_digest_trail (const struct replica_digest *digest,
                           raft_index last, struct digest_trail *trail);
/* Finds the first index at which this member's result hashes differ from
** another member's, given in 'trail'. */
struct digest_difference
replica_digest_difference (const struct replica_digest *digest,
                           const struct digest_trail *trail);
/* Stores in 'poll' the trail that a member has reported together with 'hash'.
** Does so only if the poll has no trail yet, or if this is the first trail that
** ends with the majority's hash. */
void replica_digest_store_trail (struct digest_poll *poll, uint64_t hash,
                                 const struct digest_trail *trail);

/* Discards the hashes collected from all members. Called when the leader
** changes. */
void replica_digest_polls_clear (struct replica_digest *digest);
/* Discards this member's own hashes at the comparison indexes. */
void replica_digest_points_clear (struct replica_digest *digest);
/* Discards what 'member' has reported up to 'index' in undecided polls. */
void replica_digest_retract (struct replica_digest *digest, raft_id member,
                             raft_index index);
/* Returns whether two voters disagree at a point after the last decided one. */
bool replica_digest_is_split (const struct replica_digest *digest,
                              const struct raft_id_set *voters);
/* Records the hash that a member has reported. Returns the poll for 'index'.
** Returns NULL if the index is too old or not a comparison index, or if the
** member is not a voter. */
struct digest_poll *replica_digest_report (struct replica_digest *digest,
                                           const struct raft_id_set *voters,
                                           raft_id member, raft_index index,
                                           uint64_t hash);

#endif
