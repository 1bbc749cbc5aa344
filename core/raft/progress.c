/* SPDX-License-Identifier: MIT
**
** progress.c - the leader's view of one follower. */

#include "raft/progress.h"

#include <string.h>

#include "base/panic.h"

void raft_progress_init (struct raft_progress *progress, raft_id id,
                         raft_index last, raft_time now) {
  memset (progress, 0, sizeof *progress);
  progress->id = id;
  progress->next = last + 1;
  progress->mode = RAFT_PROBE;
  progress->heard = now;
}

static void window_clear (struct raft_progress *progress) {
  progress->window_start = 0;
  progress->window_count = 0;
  progress->window_bytes = 0;
}

static void window_add (struct raft_progress *progress, raft_index last,
                        uint64_t bytes) {
  uint32_t slot = (progress->window_start + progress->window_count)
                  % RAFT_WINDOW_MAX;
  raft_assert (progress->window_count < RAFT_WINDOW_MAX);
  progress->window[slot].last = last;
  progress->window[slot].bytes = bytes;
  progress->window_count++;
  progress->window_bytes += bytes;
}

/* Removes the messages whose entries are acknowledged up to 'match' from the
** list of in-flight messages. */
static void window_free (struct raft_progress *progress, raft_index match) {
  while (progress->window_count > 0) {
    const struct raft_sent *sent = &progress->window[progress->window_start];
    if (sent->last > match) {
      return;
    }
    progress->window_bytes -= sent->bytes;
    progress->window_start = (progress->window_start + 1) % RAFT_WINDOW_MAX;
    progress->window_count--;
  }
  raft_assert (progress->window_bytes == 0);
}

uint64_t raft_progress_free_bytes (const struct raft_progress *progress,
                                   const struct raft_limits *limits) {
  if (progress->window_count == 0) {
    return UINT64_MAX;
  }
  return progress->window_bytes < limits->inflight_bytes
           ? limits->inflight_bytes - progress->window_bytes : 0;
}

bool raft_progress_may_send (const struct raft_progress *progress,
                             const struct raft_limits *limits) {
  if (progress->load_ticket != 0) {
    return false;
  }
  if (progress->mode != RAFT_REPLICATE) {
    return progress->mode == RAFT_PROBE && !progress->waits;
  }
  return progress->window_count < RAFT_WINDOW_MAX
         && progress->window_count < limits->inflight_messages
         && raft_progress_free_bytes (progress, limits) > 0;
}

void raft_progress_sent (struct raft_progress *progress, raft_index last,
                         uint64_t bytes) {
  raft_assert (last >= progress->next);
  raft_assert (progress->mode != RAFT_SNAPSHOT);
  raft_assert (progress->load_ticket == 0);
  if (progress->mode == RAFT_PROBE) {
    raft_assert (!progress->waits);
    progress->waits = true;
    return;
  }
  progress->next = last + 1;
  window_add (progress, last, bytes);
}

/* If entries are being read from disk for this follower, marks that read as
** outdated, so that the entries are discarded when they arrive. The read still
** counts as pending, which keeps a new read from starting before it has
** finished. Otherwise every late acknowledgement could start one more
** concurrent read. */
static void load_mark_outdated (struct raft_progress *progress) {
  progress->load_is_outdated = progress->load_ticket != 0;
}

bool raft_progress_on_ack (struct raft_progress *progress,
                           raft_index match) {
  bool news = match > progress->match;
  if (news) {
    progress->match = match;
  }
  if (progress->next <= progress->match) {
    progress->next = progress->match + 1;
    load_mark_outdated (progress); /* the follower has these entries */
  }
  if (progress->mode == RAFT_REPLICATE) {
    window_free (progress, match);
    return news;
  }
  if (progress->mode == RAFT_SNAPSHOT && match + 1 < progress->next) {
    /* This acknowledgement only answers a heartbeat. The follower has not
    ** installed the snapshot yet. */
    return news;
  }
  /* The follower has responded, so the leader may send the next AppendEntries.
  ** If the follower has confirmed the guessed nextIndex, normal replication
  ** starts. */
  progress->waits = false;
  if (match + 1 >= progress->next) {
    progress->mode = RAFT_REPLICATE;
    load_mark_outdated (progress);
    window_clear (progress);
  }
  return news;
}

bool raft_progress_on_reject (struct raft_progress *progress,
                              raft_index rejected, raft_index hint) {
  raft_index next = hint + 1 < rejected ? hint + 1 : rejected;
  if (rejected <= progress->match || progress->mode == RAFT_SNAPSHOT) {
    return false; /* an acknowledgement or snapshot outdates the rejection */
  }
  if (progress->mode == RAFT_PROBE && rejected != progress->next - 1) {
    return false;
  }
  raft_progress_become_probe (progress, next);
  return true;
}

void raft_progress_become_snapshot (struct raft_progress *progress,
                                    raft_index index) {
  raft_assert (index > progress->match);
  progress->mode = RAFT_SNAPSHOT;
  progress->next = index + 1;
  load_mark_outdated (progress);
  window_clear (progress);
}

void raft_progress_become_probe (struct raft_progress *progress,
                                 raft_index next) {
  progress->mode = RAFT_PROBE;
  progress->next = next > progress->match ? next : progress->match + 1;
  progress->waits = false;
  load_mark_outdated (progress);
  window_clear (progress);
}
