/* SPDX-License-Identifier: MIT
**
** hits.h - how the wrappers report that an injected fault has struck. */

#ifndef RAFT_FAULT_HITS_H
#define RAFT_FAULT_HITS_H

#include "base/hit.h"
#include "base/types.h"

struct fault_hits {
  /* 'from' and 'to' are the ends of a link, as the member sees them: one is a
  ** peer or 0 for all clients, and the other is FAULT_SELF. */
  void (*note) (struct fault_hits *hits, enum raft_hit hit, raft_id from,
                raft_id to);
};

#define FAULT_SELF UINT64_MAX

/* Reports a hit if 'has_struck', and returns that value. 'hits' may be NULL. */
static inline bool fault_hit (struct fault_hits *hits, enum raft_hit hit,
                              raft_id from, raft_id to, bool has_struck) {
  if (has_struck && hits != NULL) {
    hits->note (hits, hit, from, to);
  }
  return has_struck;
}

#endif
