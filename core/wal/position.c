/* SPDX-License-Identifier: MIT
**
** position.c - tracks the newest durable batch (the position) of this log and
** of each peer's log.
**
** Positions show whether a directory was replaced by an older copy
** (record.h). */

#include <string.h>

#include "wal/internal.h"

struct wal_position wal_position (const struct wal *wal) {
  struct wal_position position = { wal->options.start, wal->newest_batch };
  return position;
}

bool wal_has_position (const struct wal *wal,
                       const struct wal_position *position) {
  return wal_contents_has_batch (&wal->contents, position,
                                 wal->next_number - 1);
}

/* Batch numbers keep increasing across a peer's restarts, so comparing them is
** enough to ignore an outdated report. */
void wal_note (struct wal *wal, raft_id member,
               const struct wal_position *position) {
  struct wal_peer *peer = wal_contents_find_peer (&wal->contents, member);
  if (peer == NULL || position->start == 0
      || position->batch <= peer->noted.batch) {
    return;
  }
  if (!wal_has_notes (wal)) {
    wal->noted_since = wal_now (wal);
  }
  peer->noted = *position;
}

struct wal_position wal_noted (const struct wal *wal, raft_id member) {
  const struct wal_peer *peer
    = wal_contents_find_peer (&wal->contents, member);
  struct wal_position none = { 0, 0 };
  return peer != NULL ? peer->noted : none;
}

const struct wal_peer *wal_peers (const struct wal *wal, size_t *count) {
  *count = wal->contents.peer_count;
  return wal->contents.peers;
}

void wal_forget_peer (struct wal *wal, raft_id member) {
  struct wal_peer *peer = wal_contents_find_peer (&wal->contents, member);
  raft_assert (peer != NULL);
  *peer = wal->contents.peers[--wal->contents.peer_count];
}

bool wal_has_notes (const struct wal *wal) {
  bool has_notes = false;
  for (size_t i = 0; i < wal->contents.peer_count; i++) {
    const struct wal_peer *peer = &wal->contents.peers[i];
    has_notes |= peer->noted.batch != peer->stored.batch;
  }
  return has_notes;
}
