/* SPDX-License-Identifier: MIT
**
** scenario.h - a short sequence of log writes for crash tests, and a model of
** the log's expected contents.
**
** A simple model computes the state after each write: an array of entries, a
** term, a vote and a few peers. The bytes of an entry are derived from its
** serial number, so that a state consists of few small numbers. */

#ifndef RAFT_SPEC_PROBE_SCENARIO_H
#define RAFT_SPEC_PROBE_SCENARIO_H

#include "base/buffer.h"
#include "base/types.h"
#include "spec/probe/test_log.h"

#define SCENARIO_ENTRIES 16 /* longest log of the scenario */
/* Maximum number of model states in one test. Each write adds a state,
** including the writes that a test makes after the scenario. */
#define SCENARIO_STATES 24

struct scenario_entry {
  uint8_t serial;    /* determines the entry's bytes; 0: no entry */
  uint8_t kind;
  raft_term term;
  uint32_t payload;  /* in bytes */
};

struct scenario_state {
  raft_term term;
  raft_id vote;
  raft_index last;
  struct scenario_entry entries[SCENARIO_ENTRIES + 1]; /* indexed from 1 */
  struct wal_peer peers[TEST_LOG_PEERS];
  uint32_t peer_count;
};

/* The model states that count as correct for a recovered log. */
struct scenario_set {
  const struct scenario_state *states[SCENARIO_STATES];
  uint32_t count;
};

enum scenario_kind {
  SCENARIO_END,
  /* Writes the term and vote. If first > 0, also writes 'count' entries of
  ** 'payload' bytes. */
  SCENARIO_WRITE,
  SCENARIO_PEER,
  SCENARIO_FINISH, /* the disk performs all requests */
  /* The log is left idle, so it writes an extra batch (a "mark"). During
  ** recovery, a mark proves that the preceding batch was synced. */
  SCENARIO_IDLE,
  SCENARIO_CLOSE
};

struct scenario_step {
  enum scenario_kind kind;
  raft_term term;
  raft_id vote;
  raft_index first;
  uint32_t count;
  uint32_t payload;
  uint8_t entry_kind; /* 0: COMMAND */
};

/* The steps of the crash tests. They write votes, entries, a peer and a
** configuration, and truncate the log. The log takes three segments of 4 KiB,
** and no batch is larger than six sectors. */
extern const struct scenario_step scenario_steps[];

/* Sets 'state' to that of a newly created log, which holds only entry 1. */
void scenario_first_state (struct scenario_state *state);
/* Applies a step to the model 'state'. The step's entries get consecutive
** serial numbers, starting at 'serial'. */
void scenario_advance (struct scenario_state *state,
                       const struct scenario_step *step,
                       uint8_t serial);

/* Returns the bytes of entry 1. The caller releases them. */
struct raft_slice scenario_first_entry (struct test_log *log);

/* Submits a SCENARIO_WRITE or SCENARIO_PEER step as write number 'ticket'.
** 'state' is the expected log after that step. */
int scenario_submit (struct test_log *log, const struct scenario_step *step,
                     uint64_t ticket, const struct scenario_state *state);

/* Returns the state in 'set' that matches the open log's metadata and entries.
** If none matches, returns NULL, and 'why' describes how the log differs from
** the last state. Reading the entries runs pending disk requests. */
const struct scenario_state *scenario_match (struct test_log *log,
                                             const struct scenario_set *set,
                                             struct raft_detail *why);

#endif
