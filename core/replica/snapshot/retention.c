/* SPDX-License-Identifier: MIT
**
** retention.c - how much of the log stays behind the newest regular snapshot.
**
** Those entries spare a follower that lags the transfer of a snapshot.
** history.c may keep the files of further ones, for operators.
**
** Rule: the log retains at most retained_entries, in files of at most
**       retained_bytes. If the snapshot is larger, its size is the limit, since
**       that many entries are still cheaper to send.
** Rule: a leader also retains all that a receiver of a snapshot will need, for
**       as long as that member gains on it. Otherwise, under load, one transfer
**       would follow another.
** Rule: on a disk that is nearly full, no file is retained for either reason.
** Rule: the limits in bytes leave the snapshot's last entry. Without its term,
**       a member whose snapshot is damaged could not vote. */

#include "replica/common/activity.h"
#include "replica/inside.h"
#include "replica/log/log.h"
#include "replica/snapshot/inside.h"

#define TIGHT_US (60 * RAFT_SECOND) /* after the last sign of a full disk */
#define CHECK_US (100 * RAFT_MILLISECOND)
/* A receiver that is silent for this long is taken for dead. */
#define SILENT_US (5 * RAFT_SECOND)

/* ---- receivers of a snapshot ------------------------------------------- */

void replica_retention_on_receiver (struct replica *replica, raft_id member,
                                    raft_index index) {
  struct replica_retention *self = &replica->snapshots->retention;
  size_t i = 0;
  while (i < self->receiver_count && self->receivers[i].member != member) {
    i++;
  }
  if (i == REPLICA_PEERS_MAX) {
    return; /* until the next check has removed former members */
  }
  if (i == self->receiver_count) {
    self->receiver_count++;
  }
  self->receivers[i] = (struct retention_receiver){
    .member = member, .term = replica->term, .index = index, .lag = UINT64_MAX,
    .until = replica->now + replica->options.limits.catch_up_us };
}

/* Notes a receiver's progress. Returns whether it is still catching up. */
static bool follow (const struct replica *replica,
                    const struct raft_status *status,
                    struct retention_receiver *receiver) {
  const struct raft_member_status *member = NULL;
  for (uint32_t i = 0; i < status->member_count; i++) {
    if (status->members[i].id == receiver->member) {
      member = &status->members[i];
    }
  }
  if (member == NULL || receiver->term != replica->term
      || member->match >= replica->commit
      || (member->silent && replica->now - member->heard >= SILENT_US)) {
    return false;
  }
  if (member->match > receiver->index) {
    receiver->index = member->match;
  }
  if (status->last - receiver->index < receiver->lag) {
    receiver->lag = status->last - receiver->index;
    receiver->until = replica->now + replica->options.limits.catch_up_us;
  }
  return receiver->index >= status->base && replica->now < receiver->until;
}

raft_index replica_retention_needed (struct replica *replica) {
  struct replica_retention *self = &replica->snapshots->retention;
  struct raft_status status;
  raft_index needed = 0;
  raft_get_status (replica->raft, &status);
  for (size_t i = 0; i < self->receiver_count;) {
    struct retention_receiver *receiver = &self->receivers[i];
    if (!follow (replica, &status, receiver)) {
      *receiver = self->receivers[--self->receiver_count];
      self->is_due = true;
      continue;
    }
    if (needed == 0 || receiver->index < needed) {
      needed = receiver->index;
    }
    i++;
  }
  return needed;
}

/* ---- when the disk is nearly full --------------------------------------- */

bool replica_retention_is_tight (const struct replica *replica) {
  return replica->now < replica->snapshots->retention.tight_until;
}

/* Returns the files that hold only entries before a snapshot's last one. */
static struct wal_cut files_before (const struct replica *replica,
                                    raft_index index) {
  return replica_log_cut_at (replica, index > 0 ? index - 1 : 0);
}

bool replica_retention_give_up (struct replica *replica) {
  struct replica_retention *self = &replica->snapshots->retention;
  raft_index regular = replica_snapshot_regular (replica);
  bool has_files = !replica->snapshots->is_damaged
                   && files_before (replica, regular).base
                        > replica_log_cut_at (replica, 0).base;
  self->tight_until = replica->now + TIGHT_US;
  self->is_due = self->is_due || has_files;
  return has_files;
}

/* ---- shortening the log ------------------------------------------------- */

/* Returns the index up to which the log need not keep entries. */
static raft_index choose_cut (struct replica *replica, raft_index regular) {
  const struct raft_limits *limits = &replica->options.limits;
  raft_index needed = replica_retention_needed (replica);
  uint64_t bytes = limits->retained_bytes;
  raft_index cut;
  if (replica_retention_is_tight (replica)) {
    bytes = 0;
    needed = 0;
  } else if (replica->snapshots->bytes > bytes) {
    bytes = replica->snapshots->bytes;
  }
  cut = replica_log_base_within (replica, regular - 1, bytes);
  if (regular - cut > limits->retained_entries) {
    cut = regular - limits->retained_entries;
  }
  return needed != 0 && needed < cut ? needed : cut;
}

/* The engine knows no entries before the snapshot that the member started from,
** so there may be files to remove even if it has nothing to drop. */
static bool shorten (struct replica *replica) {
  struct raft_event event = { .kind = RAFT_EVENT_SNAPSHOT };
  raft_index regular = replica_snapshot_regular (replica);
  struct raft_status status;
  raft_index cut;
  raft_get_status (replica->raft, &status);
  if (regular == 0 || regular > status.snapshot
      || replica->snapshots->is_damaged) {
    return true;
  }
  cut = choose_cut (replica, regular);
  event.as.snapshot.cut = cut;
  if (cut > status.base && !replica_step_or_retry (replica, &event)) {
    return false;
  }
  replica_history_compact (replica, cut);
  return true;
}

void replica_retention_review (struct replica *replica) {
  replica->snapshots->retention.is_due = true;
}

/* An installation replaces the log, and a rebuild may be reading it. */
void replica_process_retention (struct replica *replica) {
  struct replica_retention *self = &replica->snapshots->retention;
  if (self->receiver_count > 0 && replica->now >= self->check_at) {
    self->check_at = replica->now + CHECK_US;
    (void)replica_retention_needed (replica);
  }
  if (self->is_due && replica->snapshots->receive.state == RECEIVE_IDLE
      && !replica_is_active (replica, ACTIVITY_REBUILD)) {
    self->is_due = !shorten (replica);
  }
}
