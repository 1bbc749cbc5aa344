/* SPDX-License-Identifier: MIT
**
** crash.c - runs the log writes of scenario.c on disks that crash, fail and
** lose data.
**
** probe.crash_run (options) injects the kind of fault that options.way names:
**
** power: power is lost at each "moment" of the scenario, that is, before and
** after each disk request. A power loss keeps only some of the unsynced
** changes, so each subset of them is tried. Power is then lost again at each
** moment of the recovery.
**
** kill: at each moment the process is killed. A second process opens the log
** and writes twice, and power is lost at each moment of that second process.
**
** sync, write: each sync (or write) of the scenario fails once. Every subset of
** the failed request's changes is tried as the data that reaches the disk. Then
** a second process opens the log and writes, as for kill.
**
** recovery: at each moment the process is killed or loses power. Then each sync
** of the recovery fails once. For the power loss and for the failed sync, every
** subset of the unsynced changes is tried as the data that survives. Finally a
** third process opens the log and writes, as for kill.
**
** After every kind of fault, the log must open. Its contents must equal those
** that scenario.c expects after the last write reported as durable, or after a
** later write.
**
** In the returned table, 'failure' describes the first case that fails this
** check. 'moments', 'images' and 'recoveries' count the fault points, the disk
** images and the checked recoveries. 'most_unsynced' is the largest number of
** unsynced changes at a power loss. */

#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "base/panic.h"
#include "spec/probe/crash.h"

void raft_probe_crash (lua_State *L);

/* With more unsynced changes than this, only some subsets are tried. */
#define UNSYNCED_MAX 14
#define EXTRA_WRITES 2

static const char *const ways[]
  = { "power", "kill", "sync", "write", "recovery" };
static const struct field_words way_words = { ways, 5, WAY_POWER };

/* ---- helpers ----------------------------------------------------------- */

void crash_options (uint64_t seed, struct test_log_options *options) {
  memset (options, 0, sizeof *options);
  options->segment_bytes = CRASH_SEGMENT_BYTES;
  options->seed = seed;
}

void crash_fail (struct crash_run *run, const char *what,
                 const char *detail) {
  if (!run->has_failed) {
    run->has_failed = true;
    (void)raft_fail (&run->failure, 0, "moment %d: %s: %.180s",
                     (int)run->moments, what, detail);
  }
}

static void seen_grow (struct crash_seen *seen) {
  struct crash_seen grown = { NULL, 0, seen->count };
  grown.capacity = seen->capacity > 0 ? seen->capacity * 2 : 4096;
  grown.slots = raft_allocate_zeroed (&raft_memory_plain,
                                      grown.capacity * sizeof *grown.slots);
  raft_assert (grown.slots != NULL);
  for (size_t i = 0; i < seen->capacity; i++) {
    if (seen->slots[i] != 0) {
      size_t at = (size_t)seen->slots[i] & (grown.capacity - 1);
      while (grown.slots[at] != 0) {
        at = (at + 1) & (grown.capacity - 1);
      }
      grown.slots[at] = seen->slots[i];
    }
  }
  raft_release (&raft_memory_plain, seen->slots,
                seen->capacity * sizeof *seen->slots);
  *seen = grown;
}

/* Adds a hash to the set. Returns whether it was new. */
static bool seen_add (struct crash_seen *seen, uint64_t hash) {
  size_t at;
  hash = hash != 0 ? hash : 1;
  if (seen->count * 2 >= seen->capacity) {
    seen_grow (seen);
  }
  at = (size_t)hash & (seen->capacity - 1);
  while (seen->slots[at] != 0) {
    if (seen->slots[at] == hash) {
      return false;
    }
    at = (at + 1) & (seen->capacity - 1);
  }
  seen->slots[at] = hash;
  seen->count++;
  return true;
}

static bool is_new (struct crash_run *run, const struct sim_disk *disk,
                    const struct crash_states *valid, uint64_t salt) {
  uint64_t hash = raft_mix (sim_disk_hash (disk) ^ salt
                            ^ (valid->may_be_missing ? 1u : 0u));
  for (uint32_t i = 0; i < valid->set.count; i++) {
    hash = raft_checksum (valid->set.states[i],
                          sizeof (struct scenario_state),
                          hash);
  }
  return seen_add (&run->seen, hash);
}

/* ---- checking a recovery ----------------------------------------------- */

/* Opens, checks and frees the log on the disk. Returns the state in 'valid'
** that the log matches. Returns NULL if the check failed, or if the disk has no
** log, which valid->may_be_missing can allow. */
static const struct scenario_state *check (struct crash_run *run,
                                           struct sim_disk *disk,
                                           const struct crash_states *valid) {
  const struct scenario_state *state = NULL;
  struct test_log_options options;
  struct raft_detail why;
  struct test_log log;
  crash_options (2, &options);
  test_log_begin (&log, disk, &options);
  run->recoveries++;
  why.text[0] = '\0';
  if (test_log_open (&log) != RAFT_OK) {
    crash_fail (run, "out of memory", "");
    return NULL;
  }
  while (!log.has_opened && sim_disk_step (disk)) {
  }
  if (!log.has_opened) {
    crash_fail (run, "recovery does not end", "");
  } else if (log.open_status == RAFT_OK) {
    state = scenario_match (&log, &valid->set, &why);
    if (state == NULL) {
      crash_fail (run, "other contents", why.text);
    }
  } else if (!valid->may_be_missing
             || log.open_status != RAFT_ENOT_INITIALISED) {
    crash_fail (run, "the log does not open", log.detail.text);
  }
  sim_disk_kill (disk);
  if (test_log_end (&log) != 0) {
    crash_fail (run, "memory leaked", "");
  }
  return state;
}

static void check_image (struct crash_run *run, struct sim_disk *image,
                         const struct crash_states *valid) {
  (void)check (run, image, valid);
}

/* Calls 'then' with the disk images that a power loss could leave now. */
static void lose_power (struct crash_run *run, const struct sim_disk *disk,
                        const struct crash_states *valid,
                        void (*then) (struct crash_run *run,
                                      struct sim_disk *image,
                                      const struct crash_states *valid)) {
  uint32_t unsynced = sim_disk_unsynced (disk);
  uint32_t bits = unsynced < UNSYNCED_MAX ? unsynced : UNSYNCED_MAX;
  run->moments++;
  run->most_unsynced
    = unsynced > run->most_unsynced ? unsynced : run->most_unsynced;
  for (uint64_t mask = 0; mask < (uint64_t)1 << bits; mask++) {
    struct sim_keep_mask keep;
    struct sim_disk *image = sim_disk_copy (disk);
    sim_keep_mask_init (&keep,
                        unsynced > bits ? raft_mix (mask) : mask);
    sim_disk_crash (image, &keep.policy);
    /* Skip disk images that were already tested. An image that only check_image
    ** has seen is still passed to the other callbacks, because check_image does
    ** not test crashes during recovery. */
    if (!run->has_failed
        && is_new (run, image, valid, then == check_image ? 1 : 2)) {
      run->images++;
      then (run, image, valid);
    }
    sim_disk_free (image);
  }
}

/* ---- reopening the log, with power loss around each disk request ------- */

static const struct scenario_step extra_writes[EXTRA_WRITES] = {
  { SCENARIO_WRITE, 9, 3, 0, 1, 700, 0 },
  { SCENARIO_WRITE, 9, 3, 0, 1, 1100, 0 },
};

struct second_process {
  struct test_log log;
  struct crash_states valid;
  struct scenario_state after[EXTRA_WRITES];
  /* the state of the log when this process opened it */
  const struct scenario_state *found;
  uint64_t extra_submitted;
};

/* Sets 'step' to repeat the first write of the scenario that the crash lost, as
** a leader of a later term would: the same entries at the same file offset,
** with a different header. Recovery must not mistake a mix of sectors from both
** attempts for one complete write. Returns false if no write was lost, or if
** that write had no entries. */
static bool repeat_lost_write (const struct crash_run *run,
                               const struct second_process *second,
                               struct scenario_step *step,
                               struct scenario_state *after) {
  uint64_t ticket = (uint64_t)(second->found - run->states) + 1;
  if (ticket > run->submitted || run->steps[ticket].count == 0) {
    return false;
  }
  *step = run->steps[ticket];
  *after = run->states[ticket];
  step->term = extra_writes[0].term;
  step->vote = extra_writes[0].vote;
  after->term = step->term;
  after->vote = step->vote;
  return true;
}

/* Submits the next write of the process that reopened the log. Its first write
** repeats the lost entries or appends a new entry. Its second write replaces
** the last entry. */
static void submit_extra (struct crash_run *run,
                          struct second_process *second) {
  uint64_t number = second->extra_submitted;
  struct scenario_step step;
  struct scenario_state *after;
  if (number >= EXTRA_WRITES || second->log.durable != number) {
    return;
  }
  step = extra_writes[number];
  after = &second->after[number];
  if (number > 0 || !repeat_lost_write (run, second, &step, after)) {
    *after = number == 0 ? *second->found : second->after[number - 1];
    step.first = after->last + (number == 0 ? 1 : 0);
    scenario_advance (after, &step, (uint8_t)(100 + number));
  }
  if (scenario_submit (&second->log, &step, number + 1, after) != RAFT_OK) {
    crash_fail (run, "out of memory", "");
  }
  second->extra_submitted++;
}

/* Updates the set of valid states: the last durable state, and the state after
** each write submitted since. */
static void update_valid (struct crash_run *run,
                          struct second_process *second) {
  struct scenario_set *set = &second->valid.set;
  struct test_log *log = &second->log;
  if (!log->has_opened || log->open_status != RAFT_OK) {
    return;
  }
  second->valid.may_be_missing = false;
  submit_extra (run, second);
  set->count = 0;
  for (uint64_t i = log->durable; i <= second->extra_submitted; i++) {
    set->states[set->count] = i == 0 ? second->found : &second->after[i - 1];
    set->count++;
  }
}

/* Reopens the log on 'image' and writes to it. 'found' is the log state that
** the caller found when it checked that disk image. */
static void write_again (struct crash_run *run, struct sim_disk *image,
                         const struct crash_states *valid,
                         const struct scenario_state *found) {
  struct test_log_options options;
  struct second_process second;
  memset (&second, 0, sizeof second);
  second.valid = *valid;
  second.found = found;
  crash_options (2, &options);
  test_log_begin (&second.log, image, &options);
  if (test_log_open (&second.log) != RAFT_OK) {
    crash_fail (run, "out of memory", "");
    return;
  }
  do {
    update_valid (run, &second);
    lose_power (run, image, &second.valid, check_image);
  } while (!run->has_failed && sim_disk_step (image));
  if (second.log.has_failed) {
    crash_fail (run, "the second process failed", second.log.detail.text);
  }
  sim_disk_kill (image);
  (void)test_log_end (&second.log);
}

/* Checks the log on a disk. Then cuts the power at each point of that log's
** recovery and of two further writes, and checks each resulting disk. */
static void check_with_crashes (struct crash_run *run, struct sim_disk *image,
                                const struct crash_states *valid) {
  struct sim_disk *copy = sim_disk_copy (image);
  const struct scenario_state *found = check (run, copy, valid);
  sim_disk_free (copy);
  if (!run->has_failed && found != NULL) {
    write_again (run, image, valid, found);
  }
}

/* Opens the log with a sync that fails after 'after' successful syncs, and then
** checks the resulting disk. Returns false if the log opened before the failing
** sync was reached. */
static bool recover_failing (struct crash_run *run, struct sim_disk *image,
                             const struct crash_states *before,
                             struct sim_keep_mask *keep, uint64_t after) {
  struct crash_states valid = *before;
  struct sim_disk_counts counts;
  struct test_log_options options;
  struct test_log log;
  crash_options (3, &options);
  sim_disk_set_keep_policy (image, &keep->policy);
  sim_disk_fail (image, SIM_DISK_SYNC, after, RAFT_EIO);
  test_log_begin (&log, image, &options);
  (void)test_log_open (&log);
  sim_disk_drain (image);
  sim_disk_get_counts (image, &counts);
  sim_disk_kill (image);
  sim_disk_set_keep_policy (image, NULL);
  if (counts.failed > 0 && log.open_status == RAFT_OK && !log.has_failed) {
    crash_fail (run, "a failed sync is not reported", "");
  }
  (void)test_log_end (&log);
  if (counts.failed > 0 && is_new (run, image, &valid, 7)) {
    check_with_crashes (run, image, &valid);
  }
  return counts.failed > 0;
}

static void fail_recovery (struct crash_run *run, struct sim_disk *image,
                           const struct crash_states *valid) {
  for (uint64_t after = 0; !run->has_failed; after++) {
    struct sim_keep_mask keep;
    uint64_t mask = 0;
    do {
      struct sim_disk *copy = sim_disk_copy (image);
      bool has_failed;
      sim_keep_mask_init (&keep, mask);
      has_failed = recover_failing (run, copy, valid, &keep, after);
      sim_disk_free (copy);
      if (!has_failed) {
        return;
      }
      mask++;
    } while (!run->has_failed && mask < (uint64_t)1 << keep.calls);
  }
}

void crash_valid_states (const struct crash_run *run,
                         const struct test_log *log,
                         struct crash_states *valid) {
  uint64_t ticket = log->durable;
  memset (valid, 0, sizeof *valid);
  valid->may_be_missing = !log->init_done || log->init_status != RAFT_OK;
  for (; ticket <= run->submitted; ticket++) {
    valid->set.states[valid->set.count] = &run->states[ticket];
    valid->set.count++;
  }
}

static void check_moment (struct crash_run *run, struct test_log *log) {
  struct crash_states valid;
  crash_valid_states (run, log, &valid);
  if (run->way == WAY_POWER) {
    lose_power (run, log->disk, &valid, check_with_crashes);
  } else if (run->way == WAY_RECOVERY) {
    struct sim_disk *image = sim_disk_copy (log->disk);
    fail_recovery (run, image, &valid);
    sim_disk_free (image);
    lose_power (run, log->disk, &valid, fail_recovery);
  } else if (run->way == WAY_KILL && is_new (run, log->disk, &valid, 7)) {
    struct sim_disk *image = sim_disk_copy (log->disk);
    run->moments++;
    check_with_crashes (run, image, &valid);
    sim_disk_free (image);
  }
}

static bool is_running (const struct crash_run *run,
                        const struct test_log *log) {
  return !run->has_failed
         && (!log->init_done || log->init_status == RAFT_OK)
         && (!log->has_opened || log->open_status == RAFT_OK);
}

static void run_disk (struct crash_run *run, struct test_log *log) {
  do {
    check_moment (run, log);
  } while (is_running (run, log) && sim_disk_step (log->disk));
}

static void on_closed (void *owner) {
  ((struct test_log *)owner)->has_closed = true;
}

static void take_step (struct crash_run *run, struct test_log *log,
                       const struct scenario_step *step, uint8_t serial) {
  uint64_t ticket = run->submitted + 1;
  switch (step->kind) {
    case SCENARIO_WRITE:
    case SCENARIO_PEER:
      run->states[ticket] = run->states[ticket - 1];
      scenario_advance (&run->states[ticket], step, serial);
      run->steps[ticket] = *step;
      run->submitted = ticket;
      (void)scenario_submit (log, step, ticket, &run->states[ticket]);
      break;
    case SCENARIO_IDLE:
      log->now = wal_deadline (log->wal);
      wal_on_time (log->wal);
      run_disk (run, log);
      break;
    case SCENARIO_CLOSE:
      wal_close (log->wal, on_closed);
      run_disk (run, log);
      break;
    default:
      run_disk (run, log);
      break;
  }
}

void crash_begin (struct crash_run *run, struct test_log *log) {
  struct raft_slice entry = scenario_first_entry (log);
  memset (run->states, 0, sizeof run->states);
  scenario_first_state (&run->states[0]);
  run->submitted = 0;
  (void)test_log_init (log, entry);
  raft_slice_release (&entry);
}

void crash_perform (struct crash_run *run, struct test_log *log) {
  uint8_t serial = 10;
  crash_begin (run, log);
  run_disk (run, log);
  if (!is_running (run, log)) {
    return;
  }
  (void)test_log_open (log);
  run_disk (run, log);
  for (const struct scenario_step *step = scenario_steps;
       step->kind != SCENARIO_END && !log->has_failed && is_running (run, log);
       step++) {
    take_step (run, log, step, serial);
    serial = (uint8_t)(serial + 4);
  }
}

static void run_once (struct crash_run *run) {
  struct sim_disk *disk = sim_disk_new ();
  struct test_log_options options;
  struct test_log log;
  crash_options (1, &options);
  test_log_begin (&log, disk, &options);
  crash_perform (run, &log);
  if (!run->has_failed
      && (!log.has_closed || log.durable != run->submitted)) {
    crash_fail (run, "the scenario does not end", log.detail.text);
  }
  if (test_log_end (&log) != 0 && !run->has_failed) {
    crash_fail (run, "memory leaked", "");
  }
  sim_disk_free (disk);
}

/* ---- failing requests -------------------------------------------------- */

/* Performs the scenario with one failing sync or write, which follows 'after'
** successful ones. 'mask' selects the changes of the failed request that reach
** the disk. Returns false if the scenario ended before that request. Sets
** *mask_bits to the number of changes that the failed request could lose. */
static bool run_failing (struct crash_run *run, uint64_t after,
                         uint64_t mask, uint32_t *mask_bits) {
  enum sim_disk_fault fault
    = run->way == WAY_SYNC ? SIM_DISK_SYNC : SIM_DISK_WRITE;
  struct sim_disk *disk = sim_disk_new ();
  struct sim_keep_mask keep;
  struct sim_disk_counts counts;
  struct test_log_options options;
  struct crash_states valid;
  struct test_log log;
  sim_keep_mask_init (&keep, mask);
  sim_disk_set_keep_policy (disk, &keep.policy);
  sim_disk_fail (disk, fault, after, RAFT_EIO);
  crash_options (1, &options);
  test_log_begin (&log, disk, &options);
  crash_perform (run, &log);
  *mask_bits = keep.calls;
  sim_disk_get_counts (disk, &counts);
  if (counts.failed > 0 && !run->has_failed) {
    run->moments++;
    crash_valid_states (run, &log, &valid);
    sim_disk_kill (disk);
    sim_disk_set_keep_policy (disk, NULL);
    if (is_new (run, disk, &valid, 7)) {
      check_with_crashes (run, disk, &valid);
    }
  }
  sim_disk_kill (disk);
  (void)test_log_end (&log);
  sim_disk_free (disk);
  return counts.failed > 0;
}

static void run_all_failing (struct crash_run *run) {
  for (uint64_t after = 0; !run->has_failed; after++) {
    uint32_t mask_bits = 0;
    uint64_t mask = 0;
    do {
      if (!run_failing (run, after, mask, &mask_bits)) {
        return;
      }
      mask++;
    } while (!run->has_failed && mask < (uint64_t)1 << mask_bits);
  }
}

static int crash_run (lua_State *L) {
  struct crash_run run;
  struct field_table table = field_open (L, 1, "options", "way ");
  memset (&run, 0, sizeof run);
  run.way = (enum crash_way)field_word (&table, "way", &way_words, -1);
  if (run.way == WAY_SYNC || run.way == WAY_WRITE) {
    run_all_failing (&run);
  } else {
    run_once (&run);
  }
  raft_release (&raft_memory_plain, run.seen.slots,
                run.seen.capacity * sizeof *run.seen.slots);
  lua_createtable (L, 0, 4);
  field_set_number (L, "moments", run.moments);
  field_set_number (L, "images", run.images);
  field_set_number (L, "recoveries", run.recoveries);
  field_set_number (L, "most_unsynced", run.most_unsynced);
  if (run.has_failed) {
    field_set_string (L, "failure", run.failure.text);
  }
  return 1;
}

static const luaL_Reg functions[] = { { "crash_run", crash_run },
                                      { NULL, NULL } };

void raft_probe_crash (lua_State *L) {
  luaL_setfuncs (L, functions, 0);
}
