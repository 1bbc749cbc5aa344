/* SPDX-License-Identifier: MIT
**
** storage.c - delays and failures of a member's disk. */

#include "sim/disk/storage.h"

#include "replica/checks.h"
#include "sim/member/member.h"
#include "sim/trace/trace.h"

static struct sim_storage *of_port (struct port_fs *port) {
  return (struct sim_storage *)(void *)((char *)port
                                        - offsetof (struct sim_storage,
                                                    port));
}

static raft_time sync_latency (struct sim_storage *storage,
                               struct sim_subject subject) {
  struct simulation *sim = storage->member->sim;
  const struct sim_options *options = &sim->options;
  raft_time late = sim_chance (sim, SIM_DECISION_LATE, subject,
                               options->slow_sync, options->slow_sync_us + 1);
  sim_hit (sim, RAFT_HIT_SLOW, storage->member->id, 0, storage->slow_us > 0);
  sim->counters.slow_syncs += late > 0 || storage->slow_us > 0;
  return 1 + options->sync_min_us + late + storage->slow_us
         + sim_decide (sim, SIM_DECISION_DELAY, subject,
                       options->sync_max_us - options->sync_min_us + 1);
}

static bool is_sync (const struct fs_request *request) {
  return request->operation == FS_SYNC
         || request->operation == FS_SYNC_DIRECTORY;
}

static raft_time latency (struct sim_storage *storage,
                          const struct fs_request *request,
                          struct sim_subject subject) {
  struct simulation *sim = storage->member->sim;
  if (sim->options.instant != 0) {
    return 0;
  } else if (is_sync (request)) {
    return sync_latency (storage, subject);
  }
  return 1 + sim_decide (sim, SIM_DECISION_DELAY, subject,
                         sim->options.write_us + 1);
}

static void storage_submit (struct port_fs *port,
                            struct fs_request *request) {
  struct sim_storage *storage = of_port (port);
  struct sim_member *member = storage->member;
  struct simulation *sim = member->sim;
  struct port_fs *disk = sim_disk_port (storage->disk);
  struct sim_subject subject;
  struct sim_event *event;
  sim_cover_file (sim, member, request->operation);
  disk->submit (disk, request);
  if (storage->is_draining) {
    return;
  }
  if (storage->busy_until < sim->now) {
    storage->busy_until = sim->now;
  }
  subject = sim_next_subject (
    sim, is_sync (request) ? SIM_SUBJECT_SYNC : SIM_SUBJECT_WRITE,
    sim_scope_member (member->id));
  storage->busy_until += latency (storage, request, subject);
  if (storage->slow_us > 0) {
    storage->slow_until = storage->busy_until;
  }
  event = sim_event_new (&sim->queue, SIM_EVENT_DISK);
  event->target = (uint32_t)member->id;
  event->process = member->process;
  event->tag = subject.code;
  sim_queue_push (&sim->queue, event, storage->busy_until);
}

static bool storage_keep (struct sim_keep_policy *policy) {
  struct sim_storage *storage
    = (struct sim_storage *)(void *)((char *)policy
                                     - offsetof (struct sim_storage,
                                                 policy));
  if (storage->keeps != SIM_KEEP_SOME) {
    return storage->keeps == SIM_KEEP_EVERYTHING
           || (storage->keeps == SIM_KEEP_CONTENTS
               && !sim_disk_asks_names (storage->disk));
  }
  storage->decided++;
  return sim_decide (storage->member->sim, SIM_DECISION_KEEP,
                     sim_subject_of (SIM_SUBJECT_CHANGE,
                                     sim_scope_member (storage->member->id),
                                     storage->losses << 16
                                      | (storage->decided & 0xffff)),
                     2)
         == 1;
}

/* Starts a new series of random decisions about which unsynced changes survive.
** Called for each crash and each failed write or sync. */
static void begin_loss (struct sim_storage *storage) {
  storage->losses++;
  storage->decided = 0;
}

int sim_storage_init (struct sim_storage *storage,
                      struct sim_member *member) {
  storage->port.submit = storage_submit;
  storage->port.read_ahead_bytes = member->sim->options.read_ahead_bytes;
  storage->policy.keep = storage_keep;
  storage->member = member;
  storage->busy_until = 0;
  storage->fails_in = 0;
  storage->slow_us = 0;
  storage->keeps = SIM_KEEP_SOME;
  storage->older_pause = 1;
  storage->disk = sim_disk_new ();
  if (storage->disk == NULL) {
    return RAFT_ENOMEM;
  }
  sim_disk_set_keep_policy (storage->disk, &storage->policy);
  sim_disk_set_capacity (storage->disk, member->sim->options.disk_bytes);
  return RAFT_OK;
}

void sim_storage_free (struct sim_storage *storage) {
  sim_disk_free (storage->disk);
  storage->disk = NULL;
  while (storage->older_count > 0) {
    storage->older_count--;
    sim_disk_free (storage->older[storage->older_count].disk);
  }
}

/* ---- older copies ------------------------------------------------------- */

static void drop_every_other (struct sim_storage *storage) {
  uint32_t kept = 0;
  for (uint32_t i = 0; i < storage->older_count; i++) {
    if (i % 2 == 0) {
      storage->older[kept++] = storage->older[i];
    } else {
      sim_disk_free (storage->older[i].disk);
    }
  }
  storage->older_count = kept;
  storage->older_pause *= 2;
}

bool sim_storage_keeps_older (const struct simulation *sim) {
  return sim->options.set_back > 0 || sim->options.replay != NULL;
}

/* Called after each sync. Saves a copy of the durable disk contents once
** storage->older_pause syncs have passed since the previous copy. A fault can
** later roll the disk back to such a copy. */
static void maybe_copy (struct sim_storage *storage) {
  const struct sim_member *member = storage->member;
  struct sim_older *older;
  uint64_t batch;
  if (!sim_storage_keeps_older (member->sim) || member->replica == NULL
      || ++storage->older_syncs < storage->older_pause) {
    return;
  }
  batch = replica_position (member->replica).batch;
  if (batch == 0) {
    return;
  }
  if (storage->older_count == SIM_OLDER_MAX) {
    drop_every_other (storage);
  }
  older = &storage->older[storage->older_count++];
  older->disk = sim_disk_copy_durable (storage->disk);
  older->batch = batch;
  storage->older_syncs = 0;
}

void sim_storage_roll_back (struct sim_storage *storage, uint32_t number) {
  raft_assert (number < storage->older_count);
  sim_disk_free (storage->disk);
  storage->disk = sim_disk_copy (storage->older[number].disk);
  sim_disk_set_keep_policy (storage->disk, &storage->policy);
  sim_disk_set_capacity (storage->disk,
                         storage->member->sim->options.disk_bytes);
}

/* Returns whether the request fails. Only writes and syncs can fail. They fail
** when the countdown storage->fails_in runs out, or at random, with one
** probability for writes and another for syncs. */
static bool fails_now (struct sim_storage *storage,
                       const struct fs_request *request,
                       struct sim_subject subject) {
  struct simulation *sim = storage->member->sim;
  const struct sim_options *options = &sim->options;
  bool is_write = request->operation == FS_WRITE
                  || request->operation == FS_ALLOCATE;
  bool fails;
  if (!is_write && !is_sync (request)) {
    return false;
  }
  fails = sim_hit (sim, RAFT_HIT_FAIL, storage->member->id, 0,
                   storage->fails_in == 1)
          || sim_happens (sim, SIM_DECISION_FAIL, subject,
                          is_write ? options->write_failure
                                : options->sync_failure);
  storage->fails_in -= storage->fails_in > 0;
  return fails;
}

void sim_storage_step (struct sim_storage *storage, uint64_t number) {
  struct simulation *sim = storage->member->sim;
  const struct fs_request *request = sim_disk_oldest (storage->disk);
  raft_id id = storage->member->id;
  struct sim_disk_counts before, after;
  bool has_synced;
  raft_assert (request != NULL);
  has_synced = is_sync (request);
  if (fails_now (storage, request, (struct sim_subject){ number })) {
    begin_loss (storage);
    sim->counters.disk_failures++;
    sim_trace_event (sim, RAFT_TRACE_SIM_DISK_FAILED, storage->member->id);
    storage->member->is_excused = true;
    sim_disk_fail (storage->disk,
                   is_sync (request) ? SIM_DISK_SYNC : SIM_DISK_WRITE, 0,
                   RAFT_EIO);
  }
  sim->counters.syncs += is_sync (request);
  sim->counters.lies += sim_hit (sim, RAFT_HIT_LIES, id, 0,
                                 has_synced && sim_disk_lies (storage->disk));
  sim_disk_get_counts (storage->disk, &before);
  (void)sim_disk_step (storage->disk);
  sim_disk_get_counts (storage->disk, &after);
  sim_hit (sim, RAFT_HIT_FULL, id, 0, after.full > before.full);
  if (has_synced) {
    maybe_copy (storage);
  }
}

void sim_storage_drain (struct sim_storage *storage) {
  sim_disk_drain (storage->disk);
}

void sim_storage_crash (struct sim_storage *storage) {
  struct sim_counters *counters = &storage->member->sim->counters;
  struct sim_disk_counts before;
  struct sim_disk_counts after;
  begin_loss (storage);
  sim_disk_get_counts (storage->disk, &before);
  sim_disk_crash (storage->disk, &storage->policy);
  sim_disk_get_counts (storage->disk, &after);
  counters->sectors_lost += after.sectors_lost - before.sectors_lost;
  counters->names_lost += after.names_lost - before.names_lost;
  storage->busy_until = 0;
  storage->fails_in = 0;
}

void sim_storage_kill (struct sim_storage *storage) {
  sim_disk_kill (storage->disk);
  storage->busy_until = 0;
  storage->fails_in = 0;
}
