/* SPDX-License-Identifier: MIT
**
** disk.c - whether a member's log and its erasures are really durable.
**
** The check copies the member's disk, drops all unsynced changes from the copy,
** and opens the log on it, as after a power loss at this moment. Everything
** that the member reports as durable must be in that log, or in a complete
** snapshot. */

#include "sim/check/internal.h"
#include "sim/disk/disk.h"

#include <string.h>

#include "replica/checks.h"
#include "wal/snapshot/format.h"

typedef unsigned long long number;

struct inspection {
  struct simulation *sim;
  const struct sim_member *member;
  const struct raft_status *status; /* NULL: only read 'peers' and 'first' */
  bool is_opened;
  /* last index and term that the newest complete snapshot covers; 0: none */
  raft_index covered;
  raft_term covered_term;
  uint32_t peers; /* bit i: the log has the incarnation of member i */
  raft_index first; /* index at which the log begins; 0: it cannot be opened */
};

static raft_term term_at (const struct wal_recovered *recovered,
                          raft_index index) {
  raft_term term = 0;
  for (uint32_t i = 0; i < recovered->run_count; i++) {
    if (recovered->runs[i].first > index) {
      break;
    }
    term = recovered->runs[i].term;
  }
  return index <= recovered->last_index ? term : 0;
}

/* Returns whether the log lacks the snapshot's last entry or has it with
** another term, in which case a starting member discards the log
** (replica/replica.c). */
static bool is_log_dropped (const struct inspection *inspection,
                            const struct wal_recovered *recovered) {
  return inspection->covered > recovered->base_index
         && term_at (recovered, inspection->covered)
              != inspection->covered_term;
}

static void compare (const struct inspection *inspection,
                     const struct wal_recovered *recovered) {
  struct simulation *sim = inspection->sim;
  const struct raft_status *status = inspection->status;
  number id = (number)inspection->member->id;
  const struct check_member *own
    = &sim->checks->members[inspection->member->id];
  if (recovered->term < status->durable_term
      || (recovered->term == status->durable_term
          && status->durable_vote != 0
          && recovered->vote != status->durable_vote)) {
    sim_violate (sim, "durable_ack",
                 "the disk of member %llu has term %llu and vote %llu, but "
                 "it has promised %llu and %llu", id,
                 (number)recovered->term, (number)recovered->vote,
                 (number)status->durable_term,
                 (number)status->durable_vote);
  }
  /* Do not check the entries if a snapshot from the leader is already durable,
  ** but the member has not yet handled the completion of that write. The
  ** member's status then still counts the entries that the snapshot replaces,
  ** although the member is allowed to have deleted them (Paper 7). */
  if (own->installing != 0
      && (recovered->base_index == own->installing
          || (inspection->covered == own->installing
              && is_log_dropped (inspection, recovered)))) {
    return;
  }
  for (raft_index index = inspection->covered + 1; index <= status->stable;
       index++) {
    if (is_log_dropped (inspection, recovered)
        || term_at (recovered, index) != own->log[index].term) {
      sim_violate (sim, "durable_ack",
                   "member %llu has acknowledged entry %llu, which is not on "
                   "its disk", id, (number)index);
      return;
    }
  }
}

static void on_opened (void *owner, int status,
                       const struct wal_recovered *recovered,
                       const struct raft_detail *detail) {
  struct inspection *inspection = owner;
  inspection->is_opened = true;
  if (inspection->status == NULL) {
    inspection->first = status == RAFT_OK ? recovered->base_index + 1 : 0;
    for (uint32_t i = 0; status == RAFT_OK && i < recovered->peer_count; i++) {
      inspection->peers |= 1u << recovered->peers[i].member;
    }
  } else if (status == RAFT_OK) {
    compare (inspection, recovered);
  } else if (status != RAFT_EDISK_FULL) {
    sim_violate (inspection->sim, "durable_ack",
                 "the durable log of member %llu cannot be opened: %s",
                 (number)inspection->member->id, detail->text);
  }
}

/* ---- the newest complete snapshot -------------------------------------- */

struct snapshot_reading {
  struct wal_snapshot_reader reader; /* must be the first field */
  int status;
};

static void on_read (struct wal_snapshot_reader *reader, int status,
                     const uint8_t *data, size_t size) {
  struct snapshot_reading *reading
    = (struct snapshot_reading *)(void *)reader;
  (void)data;
  (void)size;
  reading->status = status;
}

static bool is_whole (struct sim_disk *disk, raft_index index,
                      struct wal_snapshot_head *head) {
  struct snapshot_reading reading;
  memset (&reading, 0, sizeof reading);
  reading.reader.fs = sim_disk_port (disk);
  reading.reader.done = on_read;
  wal_snapshot_open (&reading.reader, index);
  sim_disk_drain (disk);
  *head = reading.reader.head;
  for (uint64_t block = 0; reading.status == RAFT_OK
         && block < wal_snapshot_blocks (&reading.reader); block++) {
    wal_snapshot_read (&reading.reader, block);
    sim_disk_drain (disk);
  }
  if (reading.reader.is_open) {
    int status = reading.status;
    wal_snapshot_close (&reading.reader);
    sim_disk_drain (disk);
    reading.status = status;
  }
  wal_snapshot_reader_free (&reading.reader);
  return reading.status == RAFT_OK;
}

static void find_snapshot (struct sim_disk *disk,
                           struct inspection *inspection) {
  struct wal_snapshot_head head;
  struct raft_buffer names;
  const char *name;
  size_t at = 0;
  raft_buffer_init (&names, &raft_memory_plain);
  if (sim_disk_names (disk, true, &names) == RAFT_OK) {
    for (; at < names.size; at += strlen (name) + 1) {
      name = (const char *)names.data + at;
      if (wal_snapshot_index (name) != 0
          && is_whole (disk, wal_snapshot_index (name), &head)) {
        inspection->covered = head.index;
        inspection->covered_term = head.term;
      }
    }
  }
  raft_buffer_free (&names);
}

static void ignore_durable (void *owner, uint64_t ticket) {
  (void)owner;
  (void)ticket;
}

static void ignore_failed (void *owner, int status,
                           const struct raft_detail *detail) {
  (void)owner;
  (void)status;
  (void)detail;
}

static void ignore_full (void *owner, bool yes) {
  (void)owner;
  (void)yes;
}

/* The copied disk gets a clock that consumes no random numbers, so that
** inspecting a disk does not change the run. */
static uint64_t fixed_value (struct port_clock *clock) {
  (void)clock;
  return 1;
}

static struct inspection inspect (const struct sim_member *member,
                                  const struct raft_status *status) {
  struct simulation *sim = member->sim;
  struct inspection inspection = { sim, member, status, false, 0, 0, 0, 0 };
  struct sim_disk *copy = sim_disk_copy_durable (member->storage.disk);
  struct port_clock fixed_clock = { fixed_value, fixed_value, fixed_value };
  struct wal_options options = { 0 };
  struct wal *wal = NULL;
  raft_assert (copy != NULL);
  sim_disk_set_capacity (copy, 0);
  options.memory = &raft_memory_plain;
  options.fs = sim_disk_port (copy);
  options.clock = &fixed_clock;
  find_snapshot (copy, &inspection);
  options.member = member->id;
  options.covered = inspection.covered;
  options.limits = sim->options.limits;
  options.owner = &inspection;
  options.opened = on_opened;
  options.durable = ignore_durable;
  options.failed = ignore_failed;
  options.full = ignore_full;
  options.voted = ignore_durable;
  if (wal_open (&wal, &options) == RAFT_OK) {
    while (!inspection.is_opened && sim_disk_step (copy)) {
    }
    if (!inspection.is_opened && status != NULL) {
      sim_violate (sim, "durable_ack",
                   "the durable log of member %llu cannot be opened",
                   (number)member->id);
    }
    sim_disk_kill (copy);
    wal_free (wal);
  }
  sim_disk_free (copy);
  return inspection;
}

void sim_check_disk (struct simulation *sim, struct sim_member *member,
                     const struct raft_status *status) {
  sim->counters.inspections++;
  (void)inspect (member, status);
}

bool sim_check_disk_has_met (const struct sim_member *member, raft_id other) {
  return (inspect (member, NULL).peers >> other & 1) != 0;
}

/* ---- erasures ----------------------------------------------------------- */

/* Returns the lowest index of a snapshot that would survive a power loss, or
** RAFT_INDEX_MAX. */
static raft_index oldest_snapshot (const struct sim_disk *disk) {
  raft_index oldest = RAFT_INDEX_MAX;
  struct raft_buffer names;
  raft_buffer_init (&names, &raft_memory_plain);
  (void)sim_disk_names (disk, true, &names);
  for (size_t at = 0; at < names.size;) {
    const char *name = (const char *)names.data + at;
    raft_index index = wal_snapshot_index (name);
    if (index != 0 && index < oldest) {
      oldest = index;
    }
    at += strlen (name) + 1;
  }
  raft_buffer_free (&names);
  return oldest;
}

/* A failed sync of the directory may lose a removal for good. The member can no
** longer see that file, although a power loss would bring it back. */
static bool keeps_removals (const struct sim_member *member) {
  struct sim_disk_counts counts;
  sim_disk_get_counts (member->storage.disk, &counts);
  return counts.failed_directory_syncs == 0 && !member->may_forget;
}

void sim_check_erasure (struct simulation *sim, struct sim_member *member) {
  struct check_member *own = &sim->checks->members[member->id];
  bool has_left_files;
  raft_index before = replica_erased_before (member->replica, &has_left_files);
  raft_index first;
  if (before == own->erased) {
    return;
  }
  own->erased = before;
  if (before == 0 || member->is_damaged || !keeps_removals (member)) {
    return;
  }
  first = inspect (member, NULL).first;
  if (first != 0 && first < before) {
    sim_violate (sim, "erased", "member %llu confirms the erasure of entry "
                 "%llu, but its disk has entry %llu", (number)member->id,
                 (number)before, (number)first);
  } else if (!has_left_files
             && oldest_snapshot (member->storage.disk) < before) {
    sim_violate (sim, "erased", "member %llu confirms the erasure of entry "
                 "%llu, but its disk has an earlier snapshot",
                 (number)member->id, (number)before);
  }
}
