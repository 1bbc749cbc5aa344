/* SPDX-License-Identifier: MIT
**
** test_log.c - wraps a log of core/wal and records what its callbacks
** report. */

#include "spec/probe/test_log.h"

#include <string.h>

#include "base/checksum.h"
#include "base/panic.h"
#include "bindings/compat.h"

void raft_probe_test_log (lua_State *L);

static struct test_log *of_clock (struct port_clock *clock) {
  return (struct test_log *)((char *)clock - offsetof (struct test_log, clock));
}

static raft_time clock_now (struct port_clock *clock) {
  return of_clock (clock)->now;
}

static uint64_t clock_random (struct port_clock *clock) {
  struct test_log *log = of_clock (clock);
  log->seed = raft_mix (log->seed);
  return log->seed;
}

static void copy_recovered (struct test_log *log,
                            const struct wal_recovered *recovered) {
  log->identity = recovered->identity;
  log->term = recovered->term;
  log->vote = recovered->vote;
  log->base_index = recovered->base_index;
  log->last_index = recovered->last_index;
  log->last_time = recovered->last_time;
  log->configuration_index = recovered->configuration_index;
  log->configuration_sum
    = raft_checksum (recovered->configuration.data,
                     recovered->configuration.size, 0);
  log->bytes = recovered->bytes;
  raft_assert (recovered->peer_count <= TEST_LOG_PEERS
               && recovered->run_count <= TEST_LOG_RUNS);
  log->peer_count = recovered->peer_count;
  for (uint32_t i = 0; i < recovered->peer_count; i++) {
    log->peers[i] = recovered->peers[i];
  }
  log->run_count = recovered->run_count;
  for (uint32_t i = 0; i < recovered->run_count; i++) {
    log->runs[i] = recovered->runs[i];
  }
}

static void on_opened (void *owner, int status,
                       const struct wal_recovered *recovered,
                       const struct raft_detail *detail) {
  struct test_log *log = owner;
  raft_assert (!log->has_opened);
  log->has_opened = true;
  log->open_status = status;
  if (status == RAFT_OK) {
    copy_recovered (log, recovered);
  } else {
    log->detail = *detail;
  }
}

static void on_durable (void *owner, uint64_t ticket) {
  struct test_log *log = owner;
  raft_assert (!log->has_failed && ticket > log->durable);
  log->durable = ticket;
  log->durable_calls++;
}

static void on_failed (void *owner, int status,
                       const struct raft_detail *detail) {
  struct test_log *log = owner;
  raft_assert (!log->has_failed);
  log->has_failed = true;
  log->fail_status = status;
  log->detail = *detail;
}

static void on_full (void *owner, bool yes) {
  struct test_log *log = owner;
  raft_assert (log->has_opened && log->is_full != yes);
  log->is_full = yes;
  log->full_calls++;
}

static void on_voted (void *owner, uint64_t ticket) {
  struct test_log *log = owner;
  raft_assert (log->is_full && ticket > log->durable);
  log->voted = ticket;
}

static void on_closed (void *owner) {
  struct test_log *log = owner;
  raft_assert (!log->has_closed);
  log->has_closed = true;
}

static void on_init_done (void *owner, int status,
                          const struct raft_detail *detail) {
  struct test_log *log = owner;
  raft_assert (!log->init_done);
  log->init_done = true;
  log->init_status = status;
  log->detail = *detail;
}

void test_log_identity (struct wal_identity *identity) {
  identity->cluster = 0x1122334455667788u;
  identity->incarnation = 0x99aabbccddeeff01u;
  identity->member = 1;
}

void test_log_begin (struct test_log *log, struct sim_disk *disk,
                     const struct test_log_options *options) {
  memset (log, 0, sizeof *log);
  raft_arena_init (&log->arena);
  log->disk = disk;
  log->seed = options->seed;
  log->now = RAFT_SECOND;
  log->clock.now = clock_now;
  log->clock.wall = clock_now;
  log->clock.random = clock_random;
  log->options.memory = &log->arena.memory;
  log->options.fs = sim_disk_port (disk);
  log->options.clock = &log->clock;
  raft_limits_default (&log->options.limits);
  log->options.limits.segment_bytes = options->segment_bytes > 0
    ? options->segment_bytes
    : SIM_SEGMENT_BYTES;
  if (options->batch_bytes > 0) {
    log->options.limits.batch_bytes = options->batch_bytes;
  }
  log->options.covered = options->covered;
  log->options.start = options->start;
  log->options.owner = log;
  log->options.opened = on_opened;
  log->options.durable = on_durable;
  log->options.failed = on_failed;
  log->options.full = on_full;
  log->options.voted = on_voted;
}

size_t test_log_end (struct test_log *log) {
  size_t leaked;
  wal_free (log->wal);
  log->wal = NULL;
  leaked = log->arena.bytes;
  raft_arena_clear (&log->arena);
  return leaked;
}

int test_log_init (struct test_log *log, struct raft_slice entry) {
  struct wal_identity identity;
  test_log_identity (&identity);
  log->init_done = false;
  return wal_init (&log->options, &identity, entry, on_init_done);
}

int test_log_open (struct test_log *log) {
  log->has_opened = false;
  return wal_open (&log->wal, &log->options);
}

static void on_load_done (struct wal_load *load) {
  struct test_log *log = load->owner;
  raft_assert (!log->load_done);
  log->load_done = true;
}

void test_log_read (struct test_log *log, struct wal_load *load,
                    raft_index first,
                    uint32_t count) {
  memset (load, 0, sizeof *load);
  load->first = first;
  load->count = count;
  load->max_bytes = UINT64_MAX;
  load->done = on_load_done;
  load->owner = log;
  log->load_done = false;
  wal_read (log->wal, load);
  while (!log->load_done && sim_disk_step (log->disk)) {
  }
  raft_assert (log->load_done);
}

void test_log_close (struct test_log *log) {
  wal_close (log->wal, on_closed);
  sim_disk_drain (log->disk);
}

void test_log_write_mark (struct test_log *log) {
  raft_time deadline = wal_deadline (log->wal);
  if (deadline != RAFT_TIME_MAX) {
    log->now = deadline > log->now ? deadline : log->now;
    wal_on_time (log->wal);
  }
  sim_disk_drain (log->disk);
}

/* Registers no Lua functions. Only other C files of raft.probe use this
** file. */
void raft_probe_test_log (lua_State *L) {
  (void)L;
}
