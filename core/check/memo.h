/* SPDX-License-Identifier: MIT
**
** memo.h - the configurations that a search has visited.
**
** A configuration is a node of the linearizability search. It consists of the
** next event of the history, the pending operations (called, but not returned)
** that have taken effect, and the state of each object (component):
**
**   words:  event | places ...  | states, two in each ... | open places ...
**           `----------- compared as a whole ------------'  `-- as a set --'
**
** A place is the bit that says whether a pending operation has taken effect.
** Open places belong to operations that never return. Such an operation can
** take effect, but does not have to. Suppose that configurations A and B are
** equal, except that in B additional operations of this kind have taken effect.
** Then every step from B is also possible from A, so the search skips B if it
** has visited A.
**
** Each configuration is stored once, with a pointer to its predecessor. The
** search can therefore backtrack, and can list its steps at the end. */

#ifndef RAFT_CHECK_MEMO_H
#define RAFT_CHECK_MEMO_H

#include "check/check.h"

struct memo_entry {
  struct memo_entry *next;         /* next entry in the same hash bucket */
  /* the preceding configuration; NULL for the initial configuration */
  const struct memo_entry *parent;
  uint64_t hash;
  uint32_t operation; /* the operation that led here from the parent */
  uint32_t padding;
  uint64_t words[];
};

struct memo {
  struct raft_memory *memory;
  struct memo_entry **places;
  size_t place_count;
  size_t count;
  struct memo_block *blocks; /* newest first */
  size_t used;               /* bytes of the newest block that are in use */
  /* Number of leading words that a lookup compares for equality. */
  size_t key_words;
  size_t words;              /* number of words in a configuration */
};

void memo_init (struct memo *memo, struct raft_memory *memory,
                size_t key_words, size_t words);

/* Records the configuration 'words' as visited, and sets *entry to the stored
** copy. The search reached it by applying 'operation' to 'parent'. If every
** step from this configuration is also possible from one that was visited
** earlier, stores nothing and sets *entry to NULL. Returns RAFT_OK or
** RAFT_ENOMEM. */
int memo_add (struct memo *memo, const uint64_t *words,
              const struct memo_entry *parent, uint32_t operation,
              struct memo_entry **entry);

#endif
