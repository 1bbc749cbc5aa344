/* SPDX-License-Identifier: MIT
**
** scenario.c - defines the log writes that crash tests perform, and models the
** log's expected contents. */

#include "spec/probe/scenario.h"

#include <string.h>

#include "base/checksum.h"
#include "base/panic.h"
#include "bindings/compat.h"
#include "wire/entry.h"

void raft_probe_scenario (lua_State *L);

#define COMMAND RAFT_ENTRY_COMMAND
#define CONFIGURATION RAFT_ENTRY_CONFIGURATION

const struct scenario_step scenario_steps[] = {
  { SCENARIO_WRITE, 2, 1, 0, 0, 0, 0 },
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 2, 1, 2, 1, 700, 0 }, /* two sectors */
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 2, 1, 3, 1, 200, 0 },
  { SCENARIO_PEER, 0, 2, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 2, 1, 4, 1, 500, 0 },
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 3, 0, 4, 2, 90, 0 }, /* truncates entry 4 */
  { SCENARIO_WRITE, 3, 2, 5, 1, 300, 0 }, /* truncates the unsynced entry 5 */
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_IDLE, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 3, 2, 6, 1, 120, CONFIGURATION },
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 3, 2, 7, 2, 900, 0 },
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 4, 0, 6, 0, 0, 0 }, /* removes the configuration */
  { SCENARIO_PEER, 0, 3, 0, 0, 0, 0 },
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 4, 1, 6, 1, 2400, 0 }, /* fills a whole segment */
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 4, 1, 7, 1, 2000, 0 },
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_WRITE, 5, 2, 0, 0, 0, 0 },
  { SCENARIO_FINISH, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_CLOSE, 0, 0, 0, 0, 0, 0 },
  { SCENARIO_END, 0, 0, 0, 0, 0, 0 }
};

/* ---- entries ----------------------------------------------------------- */

static struct raft_slice make_entry (struct test_log *log, raft_index index,
                                     const struct scenario_entry *entry) {
  struct wire_entry envelope;
  struct raft_slice slice;
  uint8_t payload[4096];
  struct raft_block *block
    = raft_block_new (&log->arena.memory, WIRE_ENTRY_HEAD + entry->payload);
  raft_assert (block != NULL && entry->payload <= sizeof payload);
  for (uint32_t i = 0; i < entry->payload; i++) {
    payload[i] = (uint8_t)(raft_mix (entry->serial * 4096u + i / 8)
                           >> i % 8 * 8);
  }
  memset (&envelope, 0, sizeof envelope);
  envelope.kind = entry->kind;
  envelope.term = entry->term;
  envelope.index = index;
  envelope.time = 1000u + entry->serial;
  envelope.random = entry->serial;
  envelope.payload = payload;
  envelope.payload_size = entry->payload;
  envelope.payload_checksum = raft_checksum (payload, entry->payload, 0);
  /* Commands from index 4 on use the compact entry format, except at index 6,
  ** so that the log changes format in both directions. */
  envelope.is_compact = entry->kind == COMMAND && index >= 4 && index != 6;
  slice = raft_slice_of (block, 0, wire_entry_encode (&envelope, block->bytes));
  return slice;
}

void scenario_first_state (struct scenario_state *state) {
  memset (state, 0, sizeof *state);
  state->term = 1;
  state->last = 1;
  state->entries[1].serial = 1;
  state->entries[1].kind = CONFIGURATION;
  state->entries[1].term = 1;
  state->entries[1].payload = 60;
}

struct raft_slice scenario_first_entry (struct test_log *log) {
  struct scenario_state state;
  scenario_first_state (&state);
  return make_entry (log, 1, &state.entries[1]);
}

/* ---- the model --------------------------------------------------------- */

static void add_peer (struct scenario_state *state, raft_id member,
                      uint64_t incarnation) {
  state->peers[state->peer_count].member = member;
  state->peers[state->peer_count].incarnation = incarnation;
  state->peer_count++;
}

void scenario_advance (struct scenario_state *state,
                       const struct scenario_step *step,
                       uint8_t serial) {
  if (step->kind == SCENARIO_PEER) {
    add_peer (state, step->vote, 1000 + step->vote);
    return;
  }
  raft_assert (step->kind == SCENARIO_WRITE);
  state->term = step->term;
  state->vote = step->vote;
  if (step->first == 0) {
    return;
  }
  for (raft_index i = step->first; i <= SCENARIO_ENTRIES; i++) {
    memset (&state->entries[i], 0, sizeof state->entries[i]);
  }
  for (uint32_t i = 0; i < step->count; i++) {
    struct scenario_entry *entry = &state->entries[step->first + i];
    entry->serial = (uint8_t)(serial + i);
    entry->kind = step->entry_kind != 0 ? step->entry_kind : COMMAND;
    entry->term = step->term;
    entry->payload = step->payload;
  }
  state->last = step->first + step->count - 1;
}

int scenario_submit (struct test_log *log, const struct scenario_step *step,
                     uint64_t ticket, const struct scenario_state *state) {
  struct raft_slice slices[SCENARIO_ENTRIES];
  struct wal_write write = { 0 };
  int status;
  if (step->kind == SCENARIO_PEER) {
    return wal_persist_peer (log->wal, ticket,
                             &state->peers[state->peer_count - 1]);
  }
  for (uint32_t i = 0; i < step->count; i++) {
    slices[i] = make_entry (log, step->first + i,
                            &state->entries[step->first + i]);
  }
  write.ticket = ticket;
  write.term = step->term;
  write.vote = step->vote;
  write.first = step->first;
  write.entries = slices;
  write.count = step->count;
  status = wal_persist (log->wal, &write);
  for (uint32_t i = 0; i < step->count; i++) {
    raft_slice_release (&slices[i]);
  }
  return status;
}

/* ---- comparing a log with the model ------------------------------------ */

static raft_index latest_configuration (const struct scenario_state *state) {
  for (raft_index i = state->last; i > 0; i--) {
    if (state->entries[i].kind == CONFIGURATION) {
      return i;
    }
  }
  return 0;
}

static raft_term term_at (const struct test_log *log, raft_index index) {
  raft_term term = 0;
  for (uint32_t i = 0; i < log->run_count; i++) {
    if (log->runs[i].first <= index) {
      term = log->runs[i].term;
    }
  }
  return term;
}

static bool peers_agree (const struct test_log *log,
                         const struct scenario_state *state) {
  if (log->peer_count != state->peer_count) {
    return false;
  }
  for (uint32_t i = 0; i < log->peer_count; i++) {
    if (log->peers[i].member != state->peers[i].member
        || log->peers[i].incarnation != state->peers[i].incarnation) {
      return false;
    }
  }
  return true;
}

static bool opened_agrees (struct test_log *log,
                           const struct scenario_state *state,
                           struct raft_detail *why) {
  if (log->term != state->term || log->vote != state->vote
      || log->last_index != state->last) {
    (void)raft_fail (why, 0, "term %d vote %d last %d, expected %d %d %d",
                     (int)log->term, (int)log->vote, (int)log->last_index,
                     (int)state->term, (int)state->vote, (int)state->last);
    return false;
  }
  if (!peers_agree (log, state)
      || log->configuration_index != latest_configuration (state)) {
    (void)raft_fail (why, 0, "peers or configuration differ at last %d",
                     (int)state->last);
    return false;
  }
  for (raft_index i = 1; i <= state->last; i++) {
    if (term_at (log, i) != state->entries[i].term) {
      (void)raft_fail (why, 0, "index %d has another term", (int)i);
      return false;
    }
  }
  return true;
}

/* Reads all entries back and compares their bytes. */
static bool entries_agree (struct test_log *log,
                           const struct scenario_state *state,
                           struct raft_detail *why) {
  struct wal_load load;
  bool agree;
  test_log_read (log, &load, 1, (uint32_t)state->last);
  agree = load.status == RAFT_OK && load.loaded == state->last;
  if (!agree) {
    (void)raft_fail (why, 0, "read back %d of %d: %.150s", (int)load.loaded,
                     (int)state->last, load.detail.text);
  }
  for (uint32_t i = 0; agree && i < load.loaded; i++) {
    struct raft_slice expected
      = make_entry (log, i + 1, &state->entries[i + 1]);
    agree = expected.size == load.entries[i].size
            && memcmp (expected.data, load.entries[i].data, expected.size)
                 == 0;
    raft_slice_release (&expected);
    if (!agree) {
      (void)raft_fail (why, 0, "entry %d has other bytes", (int)i + 1);
    }
  }
  wal_load_free (&load);
  return agree;
}

const struct scenario_state *scenario_match (struct test_log *log,
                                             const struct scenario_set *set,
                                             struct raft_detail *why) {
  for (uint32_t i = 0; i < set->count; i++) {
    if (opened_agrees (log, set->states[i], why)
        && entries_agree (log, set->states[i], why)) {
      return set->states[i];
    }
  }
  return NULL;
}

void raft_probe_scenario (lua_State *L) {
  (void)L;
}
