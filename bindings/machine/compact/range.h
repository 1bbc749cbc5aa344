/* SPDX-License-Identifier: MIT
**
** range.h - counts and lists the records of a tree between two keys.
**
** raft.records needs both for its counts and pages. So that a count need not
** visit each record, the nodes remember the sizes of their subtrees. */

#ifndef RAFT_BINDINGS_MACHINE_COMPACT_RANGE_H
#define RAFT_BINDINGS_MACHINE_COMPACT_RANGE_H

#include "bindings/machine/compact/tree.h"

/* The keys with low <= key < high. */
struct tree_range {
  struct wire_view low, high;
  bool is_reversed;
};

/* Takes logarithmic time, and also recounts the nodes that have changed since
** they were last counted. It writes to shared nodes, as tree_copy does. */
uint32_t tree_range_count (const struct tree *tree,
                           const struct tree_range *range);
/* Stores the first 'max' records of the range in 'found', and returns how many
** it has stored. They are valid until the tree changes. */
unsigned tree_range_list (const struct tree *tree,
                          const struct tree_range *range,
                          const struct tree_record **found, unsigned max);

#endif
