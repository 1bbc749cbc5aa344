/* SPDX-License-Identifier: MIT
**
** committed.c - the committed entries that wait to be applied.
**
** These entries were either read from disk or are in the cache. While the cache
** keeps an entry, it has to keep all later entries too. A new member may have
** to receive a long log before it gets the state machine's code and can apply
** anything, so its cache would grow with that log. To prevent that growth, this
** file takes its own references to the waiting entries ("pins" them). The cache
** can then evict them as usual. */

#include <string.h>

#include "replica/common/activity.h"
#include "replica/internal.h"
#include "replica/log/log.h"
#include "replica/machine/internal.h"

void replica_apply (struct replica *replica, raft_index first, uint32_t count,
                    uint64_t ticket) {
  struct replica_apply *apply = &replica->machine->apply;
  raft_assert (apply->next == apply->end);
  raft_assert (first == replica->machine->applied + 1);
  raft_assert (first + count - 1 <= replica->commit);
  apply->next = first;
  apply->end = first + count;
  apply->load = NULL;
  if (ticket != 0) {
    apply->load = replica_load_use (replica, ticket);
  }
}

struct raft_slice replica_committed (const struct replica *replica,
                                     raft_index index) {
  const struct replica_apply *apply = &replica->machine->apply;
  const struct replica_load *load = apply->load;
  struct raft_slice bytes;
  if (load != NULL) {
    raft_assert (index >= load->wal.first
                 && index < load->wal.first + load->wal.loaded);
    return load->wal.entries[index - load->wal.first];
  }
  if (apply->pinned != NULL) {
    return apply->pinned[apply->pinned_count - (apply->end - index)];
  }
  bytes = replica_log_cached (replica, index);
  raft_assert (bytes.data != NULL);
  return bytes;
}

raft_index replica_apply_next (const struct replica *replica) {
  const struct replica_apply *apply = &replica->machine->apply;
  return apply->next < apply->end && apply->pinned == NULL ? apply->next : 0;
}

/* Takes references to the unapplied committed entries, so that the cache may
** evict them. If memory runs out, the cache keeps the entries instead. */
static void pin (struct replica *replica) {
  struct replica_apply *apply = &replica->machine->apply;
  size_t count = (size_t)(apply->end - apply->next);
  struct raft_slice *pinned
    = raft_allocate (replica->memory, count * sizeof *pinned);
  if (pinned == NULL) {
    return;
  }
  for (size_t i = 0; i < count; i++) {
    pinned[i] = raft_slice_retain (replica_committed (replica,
                                                      apply->next + i));
  }
  apply->pinned = pinned;
  apply->pinned_count = count;
}

void replica_committed_unpin (struct replica *replica) {
  struct replica_apply *apply = &replica->machine->apply;
  if (apply->pinned == NULL) {
    return;
  }
  for (size_t i = 0; i < apply->pinned_count; i++) {
    raft_slice_release (&apply->pinned[i]);
  }
  raft_release (replica->memory, apply->pinned,
                apply->pinned_count * sizeof *apply->pinned);
  apply->pinned = NULL;
}

struct raft_slice replica_apply_peek (const struct replica *replica) {
  const struct replica_apply *apply = &replica->machine->apply;
  /* The engine learns the applied index before the next batch starts. */
  return apply->batch_end == 0 && !apply->must_report
             && apply->next < apply->end
           ? replica_committed (replica, apply->next)
           : raft_slice_borrowed (NULL, 0);
}

void replica_apply_postpone (struct replica *replica) {
  if (replica->machine->apply.pinned == NULL
      && replica_log_is_cache_full (replica)) {
    pin (replica);
  }
}

void replica_committed_release (struct replica *replica) {
  struct replica_apply *apply = &replica->machine->apply;
  if (apply->load != NULL) {
    replica_load_release (apply->load);
    apply->load = NULL;
  }
  replica_committed_unpin (replica);
}

bool replica_apply_skip (struct replica *replica) {
  struct replica_apply *apply = &replica->machine->apply;
  struct raft_event event;
  raft_assert (replica_is_active (replica, ACTIVITY_INSTALL));
  if (apply->batch_end != 0 || apply->must_report) {
    return false;
  }
  if (apply->next == apply->end) {
    return true;
  }
  memset (&event, 0, sizeof event);
  event.kind = RAFT_EVENT_APPLIED;
  event.as.applied.index = apply->end - 1;
  if (!replica_step_or_retry (replica, &event)) {
    return false;
  }
  apply->next = apply->end;
  replica_committed_release (replica);
  return true;
}
