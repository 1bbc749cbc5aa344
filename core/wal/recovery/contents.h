/* SPDX-License-Identifier: MIT
**
** contents.h - the state that results from applying all batches of a log: term,
** vote, last index, configurations, peers, and the location of each entry on
** disk.
**
** The array 'places' holds the disk location and the first index of each batch
** that has entries. An entry is in the last batch whose first index is not
** above the entry's index.
**
** Callers reserve memory with wal_contents_reserve before they change the
** state, so a change cannot fail halfway.
**
** Invariant: 'places' and 'configurations' are sorted by index and contain
** none above last_index. All places are above base_index. */

#ifndef RAFT_WAL_RECOVERY_CONTENTS_H
#define RAFT_WAL_RECOVERY_CONTENTS_H

#include "base/memory.h"
#include "base/slice.h"
#include "raft/raft.h"
#include "wal/wal.h"

#define WAL_STARTS_MAX 64 /* number of recent process starts to remember */

/* The location of a batch on disk. */
struct wal_place {
  raft_index first; /* index of its first entry that is still in the log */
  uint64_t segment;
  uint64_t offset;
  uint64_t size;
};

struct wal_configuration {
  raft_index index;
  bool is_from_snapshot; /* copied from an installed snapshot */
  struct raft_slice entry;
};

/* One start of a process that used the log. */
struct wal_start {
  uint64_t first; /* number of its first batch */
  uint64_t number; /* random id of the process */
};

struct wal_contents {
  struct raft_memory *memory;
  raft_term term;
  raft_id vote;
  raft_index base_index; /* the entries start after this index */
  raft_term base_term;   /* term of that entry; 0: unknown */
  raft_index last_index;
  raft_time last_time;   /* the latest time of any entry so far */
  struct wal_place *places;
  size_t place_count;
  size_t place_capacity;
  struct wal_configuration *configurations;
  size_t configuration_count;
  size_t configuration_capacity;
  /* The first entry that proposes a machine version, kept only during recovery.
  ** 'version_index' is 0 if there is no such entry. */
  struct raft_slice version;
  raft_index version_index;
  struct wal_peer *peers;
  size_t peer_count;
  size_t peer_capacity;
  /* The most recent process starts, oldest first. */
  struct wal_start starts[WAL_STARTS_MAX];
  size_t start_count;
  /* The number of a batch that is missing from this log, although the peer
  ** 'retired_by' knows that this member once synced it. The directory must have
  ** been replaced by an older copy, so recovery refuses to open the log. */
  uint64_t retired_batch;
  raft_id retired_by; /* 0: the log may be used */
  /* Whether 'runs', the terms of the entries, is kept up to date. Only recovery
  ** needs it. */
  bool keeps_runs;
  struct raft_term_run *runs;
  size_t run_count;
  size_t run_capacity;
};

/* Numbers of additional elements for the arrays of struct wal_contents. */
struct wal_reservation {
  size_t places;
  size_t configurations;
  size_t peers;
  size_t runs;
};

struct wal_new_entry {
  raft_index index;        /* must be last_index + 1 */
  raft_term term;
  raft_time time;
  bool is_configuration;
  /* The encoded entry. It is needed only if 'is_configuration' is set, in which
  ** case wal_contents_append keeps a reference to it. */
  struct raft_slice bytes;
};

void wal_contents_init (struct wal_contents *contents,
                        struct raft_memory *memory);
void wal_contents_free (struct wal_contents *contents);

/* Reserves memory for additional elements. Errors: RAFT_ENOMEM. */
int wal_contents_reserve (struct wal_contents *contents,
                          const struct wal_reservation *more);

/* Removes all entries. The log continues after 'index', an entry of term
** 'term' (0: unknown). */
void wal_contents_reset (struct wal_contents *contents, raft_index index,
                         raft_term term);
/* Replays a truncation of the entries after 'index', for an 'index' below
** base_index. This case occurs if the segment that held 'index' has since been
** removed. Drops all entries and lowers base_index to 'index'. */
void wal_contents_shorten (struct wal_contents *contents, raft_index index);
/* Forgets the entries in all segments before 'segment'. Does not remove any
** files. */
void wal_contents_compact (struct wal_contents *contents, uint64_t segment);
/* Returns the highest log index that is stored in 'segment' or an older
** segment. Truncated entries do not count. */
raft_index wal_contents_last_in (const struct wal_contents *contents,
                                 uint64_t segment);
/* Adds the configuration entry 'entry' to 'configurations' without appending it
** to the log. Call wal_contents_reserve first. */
void wal_contents_configure (struct wal_contents *contents, raft_index index,
                             struct raft_slice entry, bool is_from_snapshot);

/* Removes the entries from 'first' on. 'first' may be last_index + 1. */
void wal_contents_truncate (struct wal_contents *contents, raft_index first);
/* Appends an entry, and records that the batch at 'place' stores it.
** place->first is ignored. */
void wal_contents_append (struct wal_contents *contents,
                          const struct wal_place *place,
                          const struct wal_new_entry *entry);
void wal_contents_peer (struct wal_contents *contents,
                        const struct wal_peer *peer);
/* Returns what the log has stored about a peer, or NULL if the peer is
** unknown. */
struct wal_peer *wal_contents_find_peer (const struct wal_contents *contents,
                                         raft_id member);

/* Records a process start, unless it is already recorded. Returns false if
** start->first is impossible: the same start is recorded with another first
** batch, or a new start does not begin after the latest one. */
bool wal_contents_start (struct wal_contents *contents,
                         const struct wal_start *start);
/* Returns whether this log has or once had the batch at 'position'. A position
** is a batch number and the start number of the process that wrote the batch.
** Returns true for a batch that is too old to be checked. 'last' is the number
** of the log's last batch. */
bool wal_contents_has_batch (const struct wal_contents *contents,
                             const struct wal_position *position,
                             uint64_t last);

/* Returns the batch that contains 'index', which must be in the log. Sets *end
** to the index after the last entry in that batch. */
const struct wal_place *wal_contents_find (
  const struct wal_contents *contents, raft_index index, raft_index *end);

/* Returns the size of one disk read that covers the batch at 'place' and
** following batches of the same segment. A following batch is included if the
** index of its first entry is below 'end' and the total size stays within
** 'most' bytes. 'place' is a result of wal_contents_find. */
uint64_t wal_contents_span (const struct wal_contents *contents,
                            const struct wal_place *place, raft_index end,
                            uint64_t most);

/* Keeps a copy of the log's first VERSION entry (machine code), and ignores
** later ones.
** Errors: RAFT_ENOMEM. */
int wal_contents_note_version (struct wal_contents *contents, raft_index index,
                               struct raft_slice entry);

/* Returns the latest configuration, or NULL if there is none. */
const struct wal_configuration *wal_contents_configuration (
  const struct wal_contents *contents);

/* Frees what only recovery needs: 'runs' and 'version'. */
void wal_contents_free_runs (struct wal_contents *contents);

/* Returns RAFT_EROLLED_BACK if the log has a record RETIRED, or RAFT_OK. */
int wal_contents_check_retired (const struct wal_contents *contents,
                                struct raft_detail *detail);

#endif
