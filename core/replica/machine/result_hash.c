/* SPDX-License-Identifier: MIT
**
** result_hash.c - compares the results of members by hashes.
**
** A machine that is not deterministic gives other results on some member, which
** Raft itself never notices. So each member folds all results into one running
** hash, and the leader counts which hash a majority has at the same index. This
** file keeps the hashes and counts them, as result_hash.h describes.
** integrity.c sends them, and acts on the outcome. */

#include "replica/machine/result_hash.h"

#include <string.h>

#include "base/bytes.h"
#include "base/checksum.h"
#include "base/panic.h"

void replica_digest_init (struct replica_digest *digest, uint64_t interval) {
  raft_assert (interval > 0);
  memset (digest, 0, offsetof (struct replica_digest, polls));
  replica_digest_polls_clear (digest);
  digest->interval = interval;
}

void replica_digest_result (struct replica_digest *digest, raft_index index,
                            int status, const uint8_t *data, size_t size) {
  uint64_t salt = raft_mix (digest->hash ^ index);
  salt = raft_mix (salt + (uint64_t)-(int64_t)status);
  digest->hash = raft_checksum (data, size, salt);
}

static size_t digest_slot (const struct replica_digest *digest,
                           raft_index index) {
  return (size_t)(index / digest->interval % DIGEST_POINTS);
}

/* Records the current value of the running hash as the hash after entry
** 'index'. The recorded hashes must have consecutive indexes, so the older ones
** are dropped if an index was skipped. */
static void digest_keep (struct replica_digest *digest, raft_index index) {
  if (index != digest->kept_end) {
    digest->kept_from = index;
  }
  digest->kept_end = index + 1;
  if (digest->kept_end - digest->kept_from > DIGEST_KEPT) {
    digest->kept_from = digest->kept_end - DIGEST_KEPT;
  }
  digest->kept[index % DIGEST_KEPT] = digest->hash;
}

bool replica_digest_reached (struct replica_digest *digest, raft_index index) {
  struct digest_point *point;
  digest_keep (digest, index);
  if (index % digest->interval != 0 || digest->is_partial) {
    return false;
  }
  point = &digest->points[digest_slot (digest, index)];
  point->index = index;
  point->hash = digest->hash;
  return true;
}

const struct digest_point *replica_digest_point_at (
  const struct replica_digest *digest, raft_index index) {
  const struct digest_point *point
    = &digest->points[digest_slot (digest, index)];
  return index != 0 && point->index == index ? point : NULL;
}

void replica_digest_trail (const struct replica_digest *digest,
                           raft_index last, struct digest_trail *trail) {
  raft_index i, count
    = digest->interval < DIGEST_SENT ? digest->interval : DIGEST_SENT;
  trail->last = last;
  trail->count = 0;
  if (last < digest->kept_from || last >= digest->kept_end) {
    return;
  }
  if (count > last - digest->kept_from + 1) {
    count = last - digest->kept_from + 1;
  }
  trail->count = (uint32_t)count;
  for (i = 0; i < count; i++) {
    raft_store_u64 (trail->bytes + 8 * i,
                    digest->kept[(last - count + 1 + i) % DIGEST_KEPT]);
  }
}

/* Finds the range of log indexes in which this member's results first differ
** from those of the member that sent the hashes in 'trail'.
**
** Each hash covers all earlier results. Once two members' hashes differ, they
** therefore differ at every later index too. */
struct digest_difference
replica_digest_difference (const struct replica_digest *digest,
                           const struct digest_trail *trail) {
  struct digest_difference difference = { digest->compared + 1, trail->last, 0,
                                          0 };
  raft_index first = trail->last - trail->count + 1, i;
  for (i = first; i <= trail->last; i++) {
    uint64_t own, other;
    if (i < digest->kept_from || i >= digest->kept_end) {
      continue;
    }
    own = digest->kept[i % DIGEST_KEPT];
    other = raft_load_u64 (trail->bytes + 8 * (i - first));
    if (own != other) {
      difference.hi = i;
      difference.own = own;
      difference.other = other;
      break;
    }
    difference.lo = i + 1;
  }
  return difference;
}

static uint64_t trail_end (const struct digest_trail *trail) {
  return raft_load_u64 (trail->bytes + 8 * (size_t)(trail->count - 1));
}

void replica_digest_store_trail (struct digest_poll *poll, uint64_t hash,
                                 const struct digest_trail *trail) {
  bool is_better = poll->trail.count == 0
                   || (poll->state == DIGEST_DECIDED && hash == poll->hash
                       && trail_end (&poll->trail) != hash);
  if (trail->count > 0 && is_better && trail_end (trail) == hash) {
    poll->trail = *trail;
  }
}

void replica_digest_polls_clear (struct replica_digest *digest) {
  for (size_t i = 0; i < DIGEST_POINTS; i++) {
    digest->polls[i].index = 0; /* the next report clears the other fields */
  }
}

static bool digest_votes (const struct raft_id_set *voters, raft_id member) {
  uint32_t i;
  for (i = 0; i < voters->count; i++) {
    if (voters->ids[i] == member) {
      return true;
    }
  }
  return false;
}

void replica_digest_points_clear (struct replica_digest *digest) {
  memset (digest->points, 0, sizeof digest->points);
}

void replica_digest_retract (struct replica_digest *digest, raft_id member,
                             raft_index index) {
  for (size_t i = 0; i < DIGEST_POINTS; i++) {
    struct digest_poll *poll = &digest->polls[i];
    if (poll->index == 0 || poll->index > index
        || poll->state == DIGEST_DECIDED) {
      continue;
    }
    for (uint32_t j = 0; j < poll->count; j++) {
      if (poll->reports[j].member == member) {
        poll->count--;
        poll->reports[j] = poll->reports[poll->count];
      }
    }
  }
}

static bool digest_poll_is_split (const struct digest_poll *poll,
                                  const struct raft_id_set *voters) {
  const struct replica_digest_report *other = NULL;
  for (uint32_t i = 0; i < poll->count; i++) {
    if (digest_votes (voters, poll->reports[i].member)) {
      if (other != NULL && other->hash != poll->reports[i].hash) {
        return true;
      }
      other = &poll->reports[i];
    }
  }
  return false;
}

bool replica_digest_is_split (const struct replica_digest *digest,
                              const struct raft_id_set *voters) {
  const struct digest_poll *newest = NULL;
  for (size_t i = 0; i < DIGEST_POINTS; i++) {
    const struct digest_poll *poll = &digest->polls[i];
    if (poll->index > (newest != NULL ? newest->index : 0)
        && (poll->state == DIGEST_DECIDED
            || digest_poll_is_split (poll, voters))) {
      newest = poll;
    }
  }
  return newest != NULL && newest->state != DIGEST_DECIDED;
}

/* Drops the reports of members that are no longer voters. */
static void digest_poll_prune (struct digest_poll *poll,
                               const struct raft_id_set *voters) {
  uint32_t kept = 0;
  for (uint32_t i = 0; i < poll->count; i++) {
    if (digest_votes (voters, poll->reports[i].member)) {
      poll->reports[kept++] = poll->reports[i];
    }
  }
  poll->count = kept;
}

/* Only a member's latest hash is kept, because the member may report a
** different hash after a restart. */
static void digest_poll_note (struct digest_poll *poll, raft_id member,
                              uint64_t hash) {
  uint32_t i;
  for (i = 0; i < poll->count; i++) {
    if (poll->reports[i].member == member) {
      poll->reports[i].hash = hash;
      return;
    }
  }
  raft_assert (poll->count < RAFT_MEMBERS_MAX);
  poll->reports[poll->count].member = member;
  poll->reports[poll->count].hash = hash;
  poll->count++;
}

/* Updates poll->state from the reported hashes. A member that is no longer a
** voter still learns the result of the comparison, but its hash does not count.
** Otherwise former voters could outvote the current ones, because the majority
** is computed from the number of current voters. */
static void digest_poll_decide (struct digest_poll *poll,
                                const struct raft_id_set *voters) {
  uint32_t majority = voters->count / 2 + 1;
  uint32_t missing = voters->count;
  uint32_t best = 0, i, j;
  if (poll->state == DIGEST_DECIDED) {
    return;
  }
  for (i = 0; i < poll->count; i++) {
    uint32_t equal = 0;
    missing -= digest_votes (voters, poll->reports[i].member);
    for (j = 0; j < poll->count; j++) {
      equal += poll->reports[j].hash == poll->reports[i].hash
               && digest_votes (voters, poll->reports[j].member);
    }
    if (equal >= majority) {
      poll->state = DIGEST_DECIDED;
      poll->hash = poll->reports[i].hash;
      return;
    }
    best = equal > best ? equal : best;
  }
  poll->state = best + missing < majority ? DIGEST_UNDECIDABLE : DIGEST_OPEN;
}

struct digest_poll *replica_digest_report (struct replica_digest *digest,
                                           const struct raft_id_set *voters,
                                           raft_id member, raft_index index,
                                           uint64_t hash) {
  struct digest_poll *poll = &digest->polls[digest_slot (digest, index)];
  if (index == 0 || index % digest->interval != 0 || index < poll->index
      || !digest_votes (voters, member)) {
    return NULL;
  }
  if (poll->index != index) {
    memset (poll, 0, sizeof *poll);
    poll->index = index;
  }
  if (poll->count == RAFT_MEMBERS_MAX) {
    digest_poll_prune (poll, voters);
  }
  digest_poll_note (poll, member, hash);
  digest_poll_decide (poll, voters);
  return poll;
}
