/* SPDX-License-Identifier: MIT
**
** panic.h - assertions that stop one member instead of the process.
**
** raft_assert is also active in release builds. The runtime (core/uv or
** core/sim) sets up a guard (a setjmp target) before each call into a member. A
** failed assertion jumps back to that guard; without a guard the assertion
** aborts the process.
**
** Code that runs under a guard must not assert from within a Lua call or while
** it holds a lock, because longjmp would neither unwind Lua nor release the
** lock. After a failed assertion the runtime never calls that member again, and
** frees all its memory at once (memory.h). */

#ifndef RAFT_BASE_PANIC_H
#define RAFT_BASE_PANIC_H

#include <setjmp.h>

#include "base/types.h"

/* Clang and gcc 12 define __FILE_NAME__ as the file name without its directory.
** Using it instead of __FILE__ keeps the path of the checkout out of the object
** files. */
#ifndef __FILE_NAME__
#define __FILE_NAME__ __FILE__
#endif

#define raft_assert(expression)                                  \
  ((expression) ? (void)0                                        \
                : raft_panic (#expression, __FILE_NAME__, __LINE__))

/* The point to which a failed assertion jumps. The struct lives on the stack of
** the function that calls setjmp. */
struct raft_guard {
  jmp_buf jump;
  struct raft_guard *outer; /* the enclosing guard, or NULL */
  char what[200];           /* the failed assertion: "EXPR file:line" */
};

/* Makes failed assertions in this thread jump to 'guard'. Usage:
**   raft_guard_enter (&guard);
**   if (setjmp (guard.jump) == 0) { call; } else { report guard.what; }
**   raft_guard_leave (&guard); */
void raft_guard_enter (struct raft_guard *guard);
void raft_guard_leave (struct raft_guard *guard);

/* Reports a failed assertion by jumping to this thread's innermost raft_guard,
** or aborts if there is none. Never returns. */
void raft_panic (const char *expression, const char *file, int line)
  __attribute__ ((cold, noreturn));

#endif
