/* SPDX-License-Identifier: MIT
**
** listing.h - finds the segments of a log among the names in its directory. */

#ifndef RAFT_WAL_RECOVERY_LISTING_H
#define RAFT_WAL_RECOVERY_LISTING_H

#include "base/buffer.h"
#include "wal/record.h"

struct wal_listing {
  uint64_t first, last; /* numbers of segments */
  /* If the segment numbers have a gap, the log starts after it, and this is the
  ** number of the last missing segment. Otherwise 0. */
  uint64_t missing;
  const char *leftover; /* the name of a file to remove, or NULL */
  bool is_moved;        /* the first segment has the name WAL_NAME_MOVED */
};

/* Fills *listing from 'names', the result of FS_LIST. A gap in the numbers is
** an error unless there is a snapshot. Returns RAFT_OK, RAFT_ECORRUPT or
** RAFT_ENOT_INITIALISED. */
int wal_listing_read (struct wal_listing *listing,
                      const struct raft_buffer *names,
                      const struct wal_options *options,
                      struct raft_detail *detail);

#endif
