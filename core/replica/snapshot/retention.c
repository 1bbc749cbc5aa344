/* SPDX-License-Identifier: MIT
**
** retention.c - decides which snapshots and which part of the log stay on disk,
** and removes the rest.
**
** Raft itself needs no entry that a snapshot covers. But such entries spare a
** follower that lags the transfer of a whole snapshot, and with an older
** snapshot they let an operator inspect or repair an earlier state. So the
** member keeps some for each purpose, and gives them up when disk space is
** short. The sections on the log and on the history have the rules. */

#include <string.h>

#include "replica/common/activity.h"
#include "replica/host.h"
#include "replica/internal.h"
#include "replica/log/log.h"
#include "replica/machine/integrity.h"
#include "replica/machine/versions.h"
#include "replica/snapshot/internal.h"

/* ---- the newest snapshots, and their interval -------------------------- */

raft_index replica_snapshot_index (const struct replica *replica) {
  return replica->snapshots->index;
}

raft_index replica_snapshot_regular (const struct replica *replica) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  return snapshots->is_interim ? snapshots->previous : snapshots->index;
}

void replica_snapshots_on_applied (struct replica *replica, uint64_t bytes) {
  replica->snapshots->take.log_bytes += bytes;
  replica->snapshots->marks.bytes += bytes;
}

/* The interval grows with the state (Diss. 5.1.2). With a fixed interval, a
** large state would be rewritten without a break, and those writes would delay
** the syncs of the log. */
uint64_t replica_marks_interval (const struct replica *replica) {
  const struct raft_limits *limits = &replica->options.limits;
  uint64_t share = replica->snapshots->bytes * limits->snapshot_percent / 100;
  return share > limits->snapshot_bytes ? share : limits->snapshot_bytes;
}

/* ---- the log behind a snapshot ----------------------------------------- */

/* How much of the log stays behind the newest regular snapshot.
**
** Those entries spare a follower that lags the transfer of a snapshot.
** The history (below) may keep the files of further ones, for operators.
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

/* Called when the disk is full, or nearly so. Returns whether the log will give
** up files. */
static bool retention_give_up (struct replica *replica) {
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

/* ---- history ----------------------------------------------------------- */

/* Keeps the past for 'luaraft state', dry runs and repairs.
**
** A replay needs a snapshot and all entries after it. Backups and upgrades take
** snapshots at any time, which must not displace either.
**
** Rule: besides its two newest snapshots, a member keeps the oldest one that
**       its log reaches. A log that begins with entry 1 needs none.
** Rule: a snapshot that was not meant to shorten the log, such as a backup's,
**       removes none of the log's files, up to SPARED_INTERVALS. The engine
**       compacts its own log as always.
** Rule: while a replay differs, the member keeps its log, and the snapshots
**       from before that replay. A repair starts there (choose.c).
** Rule: the member itself needs none of these files, so it deletes them when
**       space is short. It stores no list of them, since their names give their
**       indexes after a restart. */

/* Frequent backups postpone the snapshot that the log's size would cause. So
** they may spare only this many intervals of log files. */
#define SPARED_INTERVALS 2
/* Space for this many snapshots and segments is enough. An upgrade takes a
** snapshot, and then wants twice that size for its backup. */
#define ROOM_FILES 4
/* With less, the entries that followers may need go too. */
#define TIGHT_FILES 2
#define SHORT_US (60 * RAFT_SECOND) /* after the last sign of a shortage */

static bool has_room (const struct replica *replica) {
  return replica->now >= replica->snapshots->history.short_until;
}

static bool awaits_repair (const struct replica *replica) {
  return has_room (replica)
         && replica_log_cut_at (replica, 0).base
              < replica_integrity_differs_from (replica);
}

/* Returns whether to keep this snapshot, because a repair can start there. */
static bool history_is_good (const struct replica *replica, raft_index index) {
  return awaits_repair (replica)
         && index < replica_integrity_differs_from (replica);
}

static bool is_useful (const struct replica *replica, raft_index index) {
  raft_index base = replica_log_cut_at (replica, 0).base;
  return has_room (replica) && base > 0 && index >= base
         && index >= replica_versions_since (replica)
         && index < replica->snapshots->previous;
}

/* Returns whether to keep this snapshot as the third. A cleanup offers those
** that it would delete, oldest first. */
static bool history_adopt (struct replica *replica, raft_index index) {
  struct replica_history *self = &replica->snapshots->history;
  if (!is_useful (replica, self->index)) {
    self->index = is_useful (replica, index) ? index : 0;
  }
  return index == self->index;
}

void replica_history_compact (struct replica *replica, raft_index index) {
  const struct replica_take *take = &replica->snapshots->take;
  uint64_t most = SPARED_INTERVALS * replica_marks_interval (replica);
  raft_assert (index <= replica_snapshot_regular (replica));
  if (awaits_repair (replica)) {
    return;
  }
  if (!has_room (replica) || !take->is_by_product
      || replica_log_cut_at (replica, index).bytes > most) {
    replica_log_compact (replica, index);
  }
}

/* ---- when disk space is short ------------------------------------------ */

/* Returns whether a snapshot will go. */
static bool give_up_history (struct replica *replica) {
  struct replica_history *self = &replica->snapshots->history;
  bool ends_repair = awaits_repair (replica);
  if (ends_repair) {
    replica_warn (replica, "disk space is short, so this member no longer "
                  "keeps its last good snapshot and log for a repair");
  }
  self->must_go = self->must_go || has_room (replica) || ends_repair;
  self->short_until = replica->now + SHORT_US;
  return ends_repair || (self->must_go && self->index != 0);
}

static bool give_up_all (struct replica *replica) {
  bool frees_snapshot = give_up_history (replica);
  bool frees_log = retention_give_up (replica);
  return frees_snapshot || frees_log;
}

/* No start can fall back on a snapshot that the log does not reach. Its space
** is about what the next one needs. */
static bool give_up_previous (struct replica *replica) {
  struct replica_snapshots *snapshots = replica->snapshots;
  if (snapshots->previous == 0 || snapshots->is_interim || snapshots->is_damaged
      || snapshots->previous >= replica_log_cut_at (replica, 0).base) {
    return false;
  }
  snapshots->previous = 0;
  snapshots->history.must_go = true;
  return true;
}

bool replica_history_make_room (struct replica *replica) {
  return give_up_all (replica) || give_up_previous (replica);
}

void replica_on_free_space (struct replica *replica, uint64_t bytes) {
  uint64_t file_bytes
    = replica->snapshots->bytes + replica->options.limits.segment_bytes;
  if (bytes / ROOM_FILES >= file_bytes) {
    return;
  }
  replica_enter (replica);
  if (bytes / TIGHT_FILES < file_bytes) {
    (void)give_up_all (replica);
  } else {
    (void)give_up_history (replica);
  }
  replica_leave (replica);
}

/* A cleanup would delete a snapshot that is being installed, and a rebuild may
** be reading the spared log. */
void replica_process_history (struct replica *replica) {
  struct replica_snapshots *snapshots = replica->snapshots;
  if (replica_lacks_space (replica)) {
    (void)give_up_all (replica);
  }
  if (snapshots->history.must_go && snapshots->receive.state == RECEIVE_IDLE
      && !replica_is_active (replica, ACTIVITY_REBUILD)) {
    snapshots->history.must_go = false;
    replica_retention_review (replica);
    replica_take_cleanup (replica);
  }
}

/* ---- deleting older snapshots ------------------------------------------ */

static void on_swept (struct fs_request *request) {
  struct replica *replica = request->owner;
  replica_enter (replica);
  replica->snapshots->take.is_busy = false;
  if (request->operation == FS_SYNC_DIRECTORY && request->status != RAFT_OK) {
    /* That may have lost any new name, also that of a log segment. */
    replica_stop (replica, request->status, "the sync of the directory after "
                  "the removal of a snapshot has failed");
  }
  replica_leave (replica);
}

/* The two newest snapshots are kept. But the older of the two is deleted if
** version 1 of the machine's code was logged between them. Starting from the
** older snapshot would replay entries from before that version, and the log
** does not say which code applied those entries. */
raft_index replica_snapshot_previous (const struct replica *replica) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  raft_index version = replica_versions_since (replica);
  if (snapshots->previous < version && version <= snapshots->index) {
    return 0;
  }
  return snapshots->previous;
}

static bool keeps (struct replica *replica, raft_index index) {
  return index == replica->snapshots->index
         || index == replica_snapshot_previous (replica)
         || history_adopt (replica, index)
         || history_is_good (replica, index);
}

/* Returns whether a file is an abandoned, unfinished snapshot. The caller can
** safely delete it, because no new snapshot starts while old files are being
** deleted. */
static bool is_leftover (const struct replica *replica, const char *name) {
  return replica->snapshots->receive.state == RECEIVE_IDLE
         && strcmp (name, WAL_SNAPSHOT_NEW) == 0;
}

/* If a file cannot be deleted now, deletion is retried after the next
** snapshot. */
void replica_cleanup_next (struct replica *replica) {
  struct replica_take *take = &replica->snapshots->take;
  while (take->name_at < take->names.size) {
    const char *name = (const char *)take->names.data + take->name_at;
    raft_index index = wal_snapshot_index (name);
    take->name_at += strlen (name) + 1;
    if (is_leftover (replica, name)
        || (index != 0 && !keeps (replica, index))) {
      take->cleanup.operation = FS_REMOVE;
      take->cleanup.name = name;
      take->is_busy = true;
      replica->options.fs->submit (replica->options.fs, &take->cleanup);
      return;
    }
  }
  /* A file system may reuse the space only once the removal is durable. */
  if (take->cleanup.operation == FS_REMOVE
      && replica_retention_is_tight (replica)) {
    take->cleanup.operation = FS_SYNC_DIRECTORY;
    take->is_busy = true;
    replica->options.fs->submit (replica->options.fs, &take->cleanup);
    return;
  }
  raft_buffer_free (&take->names);
  take->state = TAKE_IDLE;
}

void replica_cleanup_begin (struct replica *replica) {
  struct replica_take *take = &replica->snapshots->take;
  take->is_cleanup_due = false;
  take->state = TAKE_CLEANING;
  take->is_busy = true;
  take->name_at = 0;
  memset (&take->cleanup, 0, sizeof take->cleanup);
  take->cleanup.operation = FS_LIST;
  take->cleanup.bytes = &take->names;
  take->cleanup.done = on_swept;
  take->cleanup.owner = replica;
  replica->options.fs->submit (replica->options.fs, &take->cleanup);
}

void replica_take_cleanup (struct replica *replica) {
  replica->snapshots->take.is_cleanup_due = true;
}
