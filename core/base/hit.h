/* SPDX-License-Identifier: MIT
**
** hit.h - the ways in which an injected fault can meet a message, a request to
** a disk, or a call into a machine.
**
** Both runtimes report these hits, so that a test can tell a fault that struck
** from one that met nothing. harness/backend/faults.lua describes each. */

#ifndef RAFT_BASE_HIT_H
#define RAFT_BASE_HIT_H

/* X(symbol, name). The first three belong to one direction of a link, the next
** five to all links, and the others to one member. */
#define RAFT_HITS(X)                                                        \
  X(CUT, "cut") X(SLOW_LINK, "slow_link") X(RESET, "reset")                 \
  X(LOSS, "loss") X(DUPLICATE, "duplicate") X(REORDER, "reorder")           \
  X(CORRUPT, "corrupt") X(TAIL, "tail")                                     \
  X(SLOW, "slow") X(FULL, "full") X(FAIL, "fail") X(LIES, "lies")           \
  X(MACHINE, "machine") X(STALLS, "stalls")

enum raft_hit {
#define X(symbol, name) RAFT_HIT_##symbol,
  RAFT_HITS (X)
#undef X
  RAFT_HIT_COUNT
};

/* The names by enum raft_hit, followed by NULL. */
extern const char *const raft_hit_names[RAFT_HIT_COUNT + 1];

#endif
