/* SPDX-License-Identifier: MIT
**
** test_log.h - a log of core/wal on a simulated disk, for specs.
**
** A struct test_log records what the log reports through its callbacks, so that
** specs can inspect it. The disk belongs to the caller. */

#ifndef RAFT_SPEC_PROBE_TEST_LOG_H
#define RAFT_SPEC_PROBE_TEST_LOG_H

#include "base/memory.h"
#include "sim/disk/disk.h"
#include "wal/wal.h"

#define TEST_LOG_PEERS 8
#define TEST_LOG_RUNS 64

struct test_log_options {
  uint64_t segment_bytes; /* 0: SIM_SEGMENT_BYTES */
  uint64_t batch_bytes;
  uint64_t seed;        /* for the salts of segments */
  raft_index covered;   /* last index in a snapshot */
  /* A random id of this process start, which the log stores unless it is 0. */
  uint64_t start;
};

struct test_log {
  struct raft_arena arena;
  struct port_clock clock;
  raft_time now;
  uint64_t seed;
  struct sim_disk *disk;
  struct wal_options options;
  struct wal *wal;          /* NULL: not open */
  bool has_opened;          /* 'opened' was called, with or without an error */
  int open_status;
  struct raft_detail detail; /* describes the last error */
  bool has_failed;
  int fail_status;
  uint64_t durable;         /* number of the latest durable write */
  uint64_t durable_calls;
  bool is_full;
  uint64_t full_calls;
  /* The ticket of the last write whose term and vote became durable on a full
  ** disk, while entries were still waiting for space. */
  uint64_t voted;
  bool has_closed;
  bool init_done;
  int init_status;
  bool load_done;
  /* The following fields hold what the 'opened' callback reported. */
  struct wal_identity identity;
  raft_term term;
  raft_id vote;
  raft_index base_index;
  raft_index last_index;
  raft_time last_time;
  raft_index configuration_index;
  uint64_t configuration_sum; /* checksum of the configuration entry */
  struct wal_peer peers[TEST_LOG_PEERS];
  uint32_t peer_count;
  struct raft_term_run runs[TEST_LOG_RUNS];
  uint32_t run_count;
  uint64_t bytes;
};

void test_log_begin (struct test_log *log, struct sim_disk *disk,
                     const struct test_log_options *options);
/* Frees the log. Returns the number of leaked bytes. */
size_t test_log_end (struct test_log *log);

/* Fills in the fixed cluster and member ids that all test logs use. */
void test_log_identity (struct wal_identity *identity);

/* Starts creating the log. The caller runs disk requests until log->init_done
** is set. */
int test_log_init (struct test_log *log, struct raft_slice entry);
/* Starts opening the log. The caller runs disk requests until log->has_opened
** is set. */
int test_log_open (struct test_log *log);

/* Reads entries, running disk requests until the read completes. The caller
** frees *load with wal_load_free. */
void test_log_read (struct test_log *log, struct wal_load *load,
                    raft_index first,
                    uint32_t count);

/* Closes the log, and runs all pending disk requests. */
void test_log_close (struct test_log *log);

/* Advances the clock to the log's next deadline, at which an idle log writes a
** mark (an empty batch). Then runs all pending disk requests. */
void test_log_write_mark (struct test_log *log);

#endif
