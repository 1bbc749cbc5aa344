/* SPDX-License-Identifier: MIT
**
** integrity.h - whether a member's state can be trusted. Probes carry this to
** the other members (replica/machine/integrity.c). */

#ifndef RAFT_WIRE_INTEGRITY_H
#define RAFT_WIRE_INTEGRITY_H

#include "base/types.h"

/* These numbers are sent and stored. */
enum wire_integrity_kind {
  INTEGRITY_SOUND,          /* nothing speaks against the state */
  INTEGRITY_UNCHECKED,      /* the member still replays, or awaits a snapshot */
  INTEGRITY_REPLAY_DIFFERS, /* a replay gave other results than the first run */
  INTEGRITY_DIVERGED,       /* stopped: it differs from a majority */
  INTEGRITY_LOST_COMMITS,   /* stopped: its leader lacks committed entries */
  INTEGRITY_WITNESS         /* it computes no state */
};

#define WIRE_INTEGRITY_FIELDS 6

/* A probe ends with these numbers, if wire_integrity_is_sent is true. */
struct wire_integrity {
  uint64_t kind;
  /* INTEGRITY_REPLAY_DIFFERS: a result of these entries has changed. */
  raft_index first;
  raft_index last;
  uint64_t hash;   /* the result hash that 'last' had at first */
  raft_id stopped; /* another member that is known to have stopped; 0: none */
  uint64_t stopped_kind;
};

static inline bool wire_integrity_is_sent (const struct wire_integrity *value) {
  return value->kind != INTEGRITY_SOUND || value->stopped != 0;
}

static inline bool wire_integrity_is_stopped (uint64_t kind) {
  return kind == INTEGRITY_DIVERGED || kind == INTEGRITY_LOST_COMMITS;
}

#endif
