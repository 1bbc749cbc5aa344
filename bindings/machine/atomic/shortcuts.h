/* SPDX-License-Identifier: MIT
**
** shortcuts.h - memoizes the stretches of a subject that a slow search has
** walked, and what they cost.
**
** In 10,000 spaces, "%s*x" tries the same lengths from each start. The first
** attempt records that each length fails. Later attempts jump to the end of
** that chain, and only pay. As in union-find, each use halves a chain.
**
** Each offset in the pattern may have a row, with an entry for each position in
** the subject:
**
**   at an item         how far its run is known to reach
**   at a quantifier    which of the next lengths are known to fail
**   at %b              how far the next unpaired closing bracket is
**
** Rule: shortcuts change only the time of a search, because members differ in
**       which ones they have. So they are not in Lua's memory, whose limit a
**       handler can see. Without memory for a row, the search walks. */

#ifndef RAFT_BINDINGS_MACHINE_ATOMIC_SHORTCUTS_H
#define RAFT_BINDINGS_MACHINE_ATOMIC_SHORTCUTS_H

#include "base/types.h"

#define SHORTCUT_ROWS 198 /* the longest pattern that has shortcuts */
#define SHORTCUT_BYTES_MAX ((size_t)64 * 1024 * 1024)

struct pattern_search;

struct shortcut {
  int32_t bytes; /* to the next entry of the chain; 0: the chain ends here */
  uint32_t work;
};

struct shortcut_sum {
  int64_t bytes, work;
};

/* A machine has the shortcuts of one search, at most until its request ends. */
struct machine_shortcuts {
  const struct pattern_search *owner; /* only compared: it may be gone */
  struct shortcut *rows[SHORTCUT_ROWS];
  size_t bytes;    /* of all rows */
  int64_t paid;    /* work of all searches since 'owner' has changed */
  int64_t lump_at; /* see LUMP_WORK in pattern.c */
};

void machine_shortcuts_clear (struct machine_shortcuts *self);
/* Returns the entry for the position 'at' in the row of 'item', or NULL. */
struct shortcut *machine_shortcut_at (const struct pattern_search *search,
                                      const char *item, const char *at);
/* Adds up the chain that begins at 'link'. */
struct shortcut_sum machine_shortcut_sum (struct shortcut *link);
/* Like machine_shortcut_at for an item %b, whose row is complete. */
const struct shortcut *machine_shortcut_of_brackets (
  const struct pattern_search *search, const char *item, const char *at);

#endif
