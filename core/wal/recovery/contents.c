/* SPDX-License-Identifier: MIT
**
** contents.c - the state that results from applying all batches of a log. */

#include "wal/recovery/contents.h"

#include <string.h>

#include "base/error.h"
#include "base/panic.h"

void wal_contents_init (struct wal_contents *contents,
                        struct raft_memory *memory) {
  memset (contents, 0, sizeof *contents);
  contents->memory = memory;
}

static void cut_version (struct wal_contents *contents, raft_index first) {
  if (contents->version_index >= first) {
    raft_slice_release (&contents->version);
    contents->version_index = 0;
  }
}

int wal_contents_note_version (struct wal_contents *contents, raft_index index,
                               struct raft_slice entry) {
  if (contents->version_index != 0) {
    return RAFT_OK;
  }
  contents->version_index = index;
  return raft_slice_copy (contents->memory, entry.data, entry.size,
                          &contents->version);
}

static void pop_configuration (struct wal_contents *contents) {
  contents->configuration_count--;
  raft_slice_release (
    &contents->configurations[contents->configuration_count].entry);
}

void wal_contents_free_runs (struct wal_contents *contents) {
  raft_release (contents->memory, contents->runs,
                contents->run_capacity * sizeof *contents->runs);
  contents->runs = NULL;
  contents->run_count = 0;
  contents->run_capacity = 0;
  contents->keeps_runs = false;
  cut_version (contents, 0);
}

void wal_contents_free (struct wal_contents *contents) {
  while (contents->configuration_count > 0) {
    pop_configuration (contents);
  }
  raft_release (contents->memory, contents->configurations,
                contents->configuration_capacity
                  * sizeof *contents->configurations);
  raft_release (contents->memory, contents->places,
                contents->place_capacity * sizeof *contents->places);
  raft_release (contents->memory, contents->peers,
                contents->peer_capacity * sizeof *contents->peers);
  wal_contents_free_runs (contents);
  wal_contents_init (contents, contents->memory);
}

/* Grows an array of 'contents' to hold 'needed' elements, unless 'status'
** already holds an error. A failure does not shrink the arrays that earlier
** uses of this macro have grown. */
#define RESERVE(contents, array, capacity, needed, status)                   \
  if ((status) == RAFT_OK) {                                                 \
    void *grown = (contents)->array;                                         \
    (status) = raft_reserve ((contents)->memory, &grown,                     \
                             &(contents)->capacity, (needed),                \
                             sizeof *(contents)->array);                     \
    (contents)->array = grown;                                               \
  }

int wal_contents_reserve (struct wal_contents *contents,
                          const struct wal_reservation *more) {
  int status = RAFT_OK;
  RESERVE (contents, places, place_capacity,
           contents->place_count + more->places, status)
  RESERVE (contents, configurations, configuration_capacity,
           contents->configuration_count + more->configurations, status)
  RESERVE (contents, peers, peer_capacity,
           contents->peer_count + more->peers, status)
  RESERVE (contents, runs, run_capacity,
           contents->run_count + (contents->keeps_runs ? more->runs : 0),
           status)
  return status;
}

/* For example, take two batches with the entries 4 to 5 and 6 to 7. Truncating
** from index 5 removes the second batch. The first batch keeps only entry 4,
** where the log now ends. */
void wal_contents_truncate (struct wal_contents *contents, raft_index first) {
  raft_assert (first > contents->base_index
               && first <= contents->last_index + 1);
  while (contents->place_count > 0
         && contents->places[contents->place_count - 1].first >= first) {
    contents->place_count--;
  }
  while (contents->configuration_count > 0
         && contents->configurations[contents->configuration_count - 1].index
              >= first) {
    pop_configuration (contents);
  }
  while (contents->run_count > 0
         && contents->runs[contents->run_count - 1].first >= first) {
    contents->run_count--;
  }
  cut_version (contents, first);
  contents->last_index = first - 1;
}

static void add_place (struct wal_contents *contents,
                       const struct wal_place *place, raft_index index) {
  const struct wal_place *last
    = contents->place_count > 0
        ? &contents->places[contents->place_count - 1]
        : NULL;
  if (last != NULL && last->segment == place->segment
      && last->offset == place->offset) {
    return;
  }
  raft_assert (contents->place_count < contents->place_capacity);
  raft_assert (last == NULL || last->first < index);
  contents->places[contents->place_count] = *place;
  contents->places[contents->place_count].first = index;
  contents->place_count++;
}

static void add_run (struct wal_contents *contents, raft_index index,
                     raft_term term) {
  struct raft_term_run *run;
  if (!contents->keeps_runs
      || (contents->run_count > 0
          && contents->runs[contents->run_count - 1].term == term)) {
    return;
  }
  raft_assert (contents->run_count < contents->run_capacity);
  run = &contents->runs[contents->run_count];
  run->first = index;
  run->term = term;
  contents->run_count++;
}

void wal_contents_reset (struct wal_contents *contents, raft_index index,
                         raft_term term) {
  cut_version (contents, 0);
  while (contents->configuration_count > 0) {
    pop_configuration (contents);
  }
  contents->place_count = 0;
  contents->run_count = 0;
  contents->base_index = index;
  contents->base_term = term;
  contents->last_index = index;
}

void wal_contents_shorten (struct wal_contents *contents, raft_index index) {
  raft_assert (index < contents->base_index);
  cut_version (contents, 0);
  while (contents->configuration_count > 0
         && contents->configurations[contents->configuration_count - 1].index
              > index) {
    pop_configuration (contents);
  }
  contents->place_count = 0;
  contents->run_count = 0;
  contents->base_index = index;
  contents->base_term = 0;
  contents->last_index = index;
}

/* Returns how many of the batches in contents->places are in segments before
** 'segment'. */
static size_t places_before (const struct wal_contents *contents,
                             uint64_t segment) {
  size_t low = 0, high = contents->place_count;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (contents->places[middle].segment < segment) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

raft_index wal_contents_last_in (const struct wal_contents *contents,
                                 uint64_t segment) {
  size_t count = places_before (contents, segment + 1);
  return count < contents->place_count ? contents->places[count].first - 1
                                       : contents->last_index;
}

void wal_contents_compact (struct wal_contents *contents, uint64_t segment) {
  size_t gone = places_before (contents, segment);
  raft_index base = wal_contents_last_in (contents, segment - 1);
  if (base != contents->base_index) {
    contents->base_term = 0;
  }
  contents->base_index = base;
  contents->place_count -= gone;
  memmove (contents->places, contents->places + gone,
           contents->place_count * sizeof *contents->places);
  while (contents->configuration_count > 2
         && contents->configurations[1].index <= contents->base_index) {
    raft_slice_release (&contents->configurations[0].entry);
    contents->configuration_count--;
    memmove (contents->configurations, contents->configurations + 1,
             contents->configuration_count
               * sizeof *contents->configurations);
  }
}

void wal_contents_configure (struct wal_contents *contents, raft_index index,
                             struct raft_slice entry, bool is_from_snapshot) {
  struct wal_configuration *configuration
    = &contents->configurations[contents->configuration_count];
  raft_assert (contents->configuration_count
               < contents->configuration_capacity);
  configuration->index = index;
  configuration->is_from_snapshot = is_from_snapshot;
  configuration->entry = raft_slice_retain (entry);
  contents->configuration_count++;
}

void wal_contents_append (struct wal_contents *contents,
                          const struct wal_place *place,
                          const struct wal_new_entry *entry) {
  raft_assert (entry->index == contents->last_index + 1);
  add_place (contents, place, entry->index);
  add_run (contents, entry->index, entry->term);
  if (entry->is_configuration) {
    wal_contents_configure (contents, entry->index, entry->bytes, false);
  }
  if (entry->time > contents->last_time) {
    contents->last_time = entry->time;
  }
  contents->last_index = entry->index;
}

/* The loop continues after a match, because the processor would often
** mispredict the branch of an early exit. */
struct wal_peer *wal_contents_find_peer (const struct wal_contents *contents,
                                         raft_id member) {
  struct wal_peer *found = NULL;
  for (size_t i = 0; i < contents->peer_count; i++) {
    found = contents->peers[i].member == member ? &contents->peers[i] : found;
  }
  return found;
}

/* The first batch of every segment repeats each peer's incarnation (the id of
** its directory). Such a repetition must not erase the peer's recorded
** position, so the position is cleared only if the incarnation has changed. */
void wal_contents_peer (struct wal_contents *contents,
                        const struct wal_peer *peer) {
  struct wal_peer *known = wal_contents_find_peer (contents, peer->member);
  if (known != NULL && known->incarnation == peer->incarnation) {
    return;
  }
  if (known == NULL) {
    raft_assert (contents->peer_count < contents->peer_capacity);
    known = &contents->peers[contents->peer_count];
    contents->peer_count++;
  }
  memset (known, 0, sizeof *known);
  known->member = peer->member;
  known->incarnation = peer->incarnation;
}

/* ---- the recorded process starts ---------------------------------------- */

bool wal_contents_start (struct wal_contents *contents,
                         const struct wal_start *start) {
  struct wal_start *starts = contents->starts;
  for (size_t i = 0; i < contents->start_count; i++) {
    if (starts[i].number == start->number) {
      return starts[i].first == start->first;
    }
  }
  if (contents->start_count > 0
      && start->first <= starts[contents->start_count - 1].first) {
    return false;
  }
  if (contents->start_count == WAL_STARTS_MAX) {
    contents->start_count--;
    memmove (starts, starts + 1, contents->start_count * sizeof *starts);
  }
  starts[contents->start_count] = *start;
  contents->start_count++;
  return true;
}

/* Example: contents->starts records that process A wrote batches 2 to 40,
** process B wrote 41 to 60, and process C wrote the rest. The result is false
** for the position "batch 45, written by A": B continued the log at 41, so A's
** batch 45 was lost. For a process D that is not in that list, the result is
** false from batch 2 on. It is true for batch 1, because D may have run before
** A, the oldest process that is still listed. */
bool wal_contents_has_batch (const struct wal_contents *contents,
                             const struct wal_position *position,
                             uint64_t last) {
  const struct wal_start *starts = contents->starts;
  size_t i = 0;
  while (i < contents->start_count && starts[i].number != position->start) {
    i++;
  }
  if (i == contents->start_count) {
    return i == 0 ? position->batch <= last
                  : position->batch < starts[0].first;
  }
  return position->batch >= starts[i].first
         && position->batch
              <= (i + 1 < contents->start_count ? starts[i + 1].first - 1
                                                : last);
}

const struct wal_place *wal_contents_find (
  const struct wal_contents *contents, raft_index index, raft_index *end) {
  size_t lo = 0;
  size_t hi = contents->place_count;
  raft_assert (index > contents->base_index
               && index <= contents->last_index && hi > 0);
  while (hi - lo > 1) {
    size_t middle = lo + (hi - lo) / 2;
    if (contents->places[middle].first <= index) {
      lo = middle;
    } else {
      hi = middle;
    }
  }
  *end = lo + 1 < contents->place_count ? contents->places[lo + 1].first
                                        : contents->last_index + 1;
  raft_assert (contents->places[lo].first <= index);
  return &contents->places[lo];
}

uint64_t wal_contents_span (const struct wal_contents *contents,
                            const struct wal_place *place, raft_index end,
                            uint64_t most) {
  const struct wal_place *next = place + 1;
  while (next < contents->places + contents->place_count
         && next->segment == place->segment && next->first < end
         && next->offset + next->size - place->offset <= most) {
    next++;
  }
  return next[-1].offset + next[-1].size - place->offset;
}

const struct wal_configuration *wal_contents_configuration (
  const struct wal_contents *contents) {
  return contents->configuration_count > 0
           ? &contents->configurations[contents->configuration_count - 1]
           : NULL;
}

int wal_contents_check_retired (const struct wal_contents *contents,
                                struct raft_detail *detail) {
  return contents->retired_by == 0
           ? RAFT_OK
           : raft_fail (detail, RAFT_EROLLED_BACK,
                        "the directory is an older copy: member %llu knows "
                        "batch %llu, which it lacks; replace this member by "
                        "one with a new id and a new directory",
                        (unsigned long long)contents->retired_by,
                        (unsigned long long)contents->retired_batch);
}
