/* SPDX-License-Identifier: MIT
**
** bug.h - the known bug that is switched on for the current thread.
**
** This file exists only in the copy of the sources that scripts/bugs makes. In
** that copy, each function that a patch of spec/bugs changes calls raft_bug
** (NAME) to decide whether to run the patched code. A simulation or real member
** remembers the bug that was set at its creation, and sets that bug again on
** the thread that runs the member code. */

#ifndef RAFT_BASE_BUG_H
#define RAFT_BASE_BUG_H

#include "base/bug_list.h" /* written by scripts/bugs */
#include "base/types.h"

enum raft_bug {
  RAFT_BUG_NONE = 0,
#define X(symbol, name, seen, text) RAFT_BUG_##symbol,
  RAFT_BUGS (X)
#undef X
};

extern _Thread_local enum raft_bug raft_bug_now;

#define raft_bug(symbol) (raft_bug_now == RAFT_BUG_##symbol)

#endif
