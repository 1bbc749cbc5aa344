/* SPDX-License-Identifier: MIT
**
** range.c - counts and lists the records of a B-tree between two keys. */

#include "bindings/machine/compact/range.h"

#include "bindings/machine/compact/node.h"

static uint32_t total_of (struct tree_node *node) {
  if (node != NULL && node->total == 0) {
    node->total = node->count;
    for (unsigned at = 0; !node->is_leaf && at <= node->count; at++) {
      node->total += total_of (node->children[at]);
    }
  }
  return node != NULL ? node->total : 0;
}

static uint32_t count_before (const struct tree *tree, struct wire_view key) {
  uint32_t count = 0;
  for (const struct tree_node *node = tree->root; node != NULL;) {
    unsigned at = 0;
    (void)tree_node_search (node, key, &at);
    for (unsigned left = 0; left < at; left++) {
      count += 1 + total_of (tree_node_child (node, left));
    }
    node = tree_node_child (node, at);
  }
  return count;
}

uint32_t tree_range_count (const struct tree *tree,
                           const struct tree_range *range) {
  uint32_t first = count_before (tree, range->low);
  uint32_t end = count_before (tree, range->high);
  return end > first ? end - first : 0;
}

struct listing {
  const struct tree_range *range;
  const struct tree_record **found;
  unsigned count, max;
};

static bool is_past_end (const struct tree_range *range,
                         const struct tree_record *record) {
  struct wire_view end = range->is_reversed ? range->low : range->high;
  int order
    = wire_key_compare (record->bytes, record->key_size, end.data, end.size);
  return range->is_reversed ? order < 0 : order >= 0;
}

/* Lists a subtree from the key *start on, or all of it if 'start' is NULL.
** Returns false once the listing is complete. */
static bool list_subtree (struct listing *listing, const struct tree_node *node,
                          const struct wire_view *start) {
  bool is_reversed = listing->range->is_reversed;
  unsigned at = is_reversed ? node->count : 0, end = node->count - at;
  if (start != NULL) {
    (void)tree_node_search (node, *start, &at);
  }
  while (node->is_leaf || list_subtree (listing, node->children[at], start)) {
    const struct tree_record *record;
    if (at == end) {
      return true;
    }
    record = node->records[is_reversed ? --at : at++];
    if (listing->count == listing->max
        || is_past_end (listing->range, record)) {
      break;
    }
    listing->found[listing->count++] = record;
    start = NULL;
  }
  return false;
}

unsigned tree_range_list (const struct tree *tree,
                          const struct tree_range *range,
                          const struct tree_record **found, unsigned max) {
  struct listing listing = { range, found, 0, max };
  if (tree->root != NULL) {
    (void)list_subtree (&listing, tree->root,
                        range->is_reversed ? &range->high : &range->low);
  }
  return listing.count;
}
