/* SPDX-License-Identifier: MIT
**
** listing.c - finds the segments of a log among the names in its directory. */

#include "wal/recovery/listing.h"

#include <string.h>

int wal_listing_read (struct wal_listing *listing,
                      const struct raft_buffer *names,
                      const struct wal_options *options,
                      struct raft_detail *detail) {
  const char *name = (const char *)names->data;
  const char *end = name + names->size;
  char absent[WAL_NAME_BYTES];
  memset (listing, 0, sizeof *listing);
  for (; name < end; name += strlen (name) + 1) {
    uint64_t number = wal_segment_number (name);
    if (strcmp (name, WAL_NAME_MOVED) == 0) { /* it sorts after all segments */
      /* Segment 2 alone may be an empty one whose removal was lost. Without a
      ** snapshot, nothing else explains that segment 1 is missing. */
      bool may_be_spare = listing->first == 2 && listing->last == 2;
      listing->is_moved
        = listing->last == 0 || (may_be_spare && options->covered == 0);
      listing->leftover = may_be_spare ? NULL : WAL_NAME_MOVED;
    } else if (strcmp (name, WAL_NAME_NEW) == 0) {
      listing->leftover = WAL_NAME_NEW; /* the other can wait for a restart */
    } else if (strcmp (name, WAL_NAME_UNFINISHED) == 0
               && !options->is_unfinished) {
      return raft_fail (detail, RAFT_ENOT_INITIALISED, "%s", WAL_UNFINISHED);
    } else if (number != 0
               && (listing->first == 0
                   || (number != listing->last + 1 && options->covered > 0))) {
      /* A segment before a gap was probably removed, but the removal was lost
      ** because a sync of the directory failed. wal_replay_end checks that a
      ** snapshot covers the missing entries. */
      listing->missing = listing->first == 0 ? 0 : number - 1;
      listing->first = number;
      listing->last = number;
    } else if (number != 0 && number != listing->last + 1) {
      wal_segment_name (listing->last + 1, absent);
      return raft_fail (detail, RAFT_ECORRUPT, "%s: expected at offset 0, the "
                        "file is missing, and %s is there", absent, name);
    } else if (number != 0) {
      listing->last = number;
    }
  }
  if (listing->last == 0 && !listing->is_moved) {
    return raft_fail (detail, RAFT_ENOT_INITIALISED,
                      "expected a log made by init, %s%0*d, got none",
                      WAL_NAME_PREFIX, WAL_NAME_DIGITS, 1);
  }
  return RAFT_OK;
}
