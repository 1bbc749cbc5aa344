/* SPDX-License-Identifier: MIT
**
** applied.c - proves that a log has lost entries at its end. */

#include "wal/applied.h"

#include "wal/recovery/replay.h"

int wal_applied_check (const struct wal_applied *applied,
                       const struct wal_identity *identity, raft_index last,
                       raft_term last_term, struct raft_detail *detail) {
  bool is_own = applied->cluster == identity->cluster
                && applied->incarnation == identity->incarnation;
  /* Entries that a leader had replaced return if their truncation is lost. */
  bool is_outdated = last_term != 0 && last_term < applied->term;
  if (!is_own || (last >= applied->index && !is_outdated)) {
    return RAFT_OK;
  }
  /* A peer that knows the longer log would give the same code (position.c). */
  return raft_fail (detail, RAFT_EROLLED_BACK, "the log lacks applied entry "
                    "%llu, and ends at %llu: replace the member, run luaraft "
                    "recover, or remove the file results to accept the loss",
                    (unsigned long long)applied->index,
                    (unsigned long long)last);
}

int wal_applied_check_replay (const struct wal_applied *applied,
                              const struct wal_replay *replay) {
  const struct wal_contents *log = replay->contents;
  raft_term last_term
    = log->run_count > 0 ? log->runs[log->run_count - 1].term : 0;
  if (applied->index <= replay->covered) {
    return RAFT_OK;
  }
  return wal_applied_check (applied, &replay->identity, log->last_index,
                            last_term, replay->detail);
}
