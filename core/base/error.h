/* SPDX-License-Identifier: MIT
**
** error.h - the codes of all runtime errors, as opposed to failed assertions.
**
** C functions return 0 or one of these codes. A Lua function that fails returns
** nil, a message and the name of the code. Responses on the network carry the
** code's number and a text.
**
** The numbers are part of the wire protocol: never reuse one for another
** error. */

#ifndef RAFT_BASE_ERROR_H
#define RAFT_BASE_ERROR_H

#include "base/types.h"

/*  X(symbol, number, name, text). */
#define RAFT_ERRORS(X)                                                       \
  X(NOMEM, 1, "no_memory", "out of memory")                                  \
  X(INVALID, 2, "invalid", "invalid argument")                               \
  X(NOT_LEADER, 3, "not_leader", "this member is not the leader")            \
  X(OVERLOADED, 4, "overloaded", "a limit is reached, try again later")      \
  X(TOO_LARGE, 5, "too_large", "larger than the limit")                      \
  X(CLOSED, 6, "closed", "closed before it could be done")                   \
  X(UNKNOWN, 7, "unknown", "the outcome is unknown")                         \
  X(TIMEOUT, 8, "timeout", "the deadline passed, the outcome is unknown")    \
  X(CANCELLED, 9, "cancelled", "cancelled, the outcome is unknown")          \
  X(DISK_FULL, 10, "disk_full", "no space left on the disk")                 \
  X(IO, 11, "io", "a disk operation failed")                                 \
  X(CORRUPT, 12, "corrupt", "stored data is damaged")                        \
  X(MALFORMED, 13, "malformed", "received data is malformed")                \
  X(NOT_INITIALISED, 14, "not_initialised", "the directory has no log")      \
  X(NOT_EMPTY, 15, "not_empty", "the directory is not empty")                \
  X(LOCKED, 16, "locked", "the directory is in use")                         \
  X(WIPED, 17, "wiped",                                                      \
    "a known member restarted with a different directory")                   \
  X(WRONG_CLUSTER, 18, "wrong_cluster", "belongs to a different cluster")    \
  X(UNSUPPORTED, 19, "unsupported", "unsupported version or kind")           \
  X(SESSION_EXPIRED, 20, "session_expired", "the session has expired")       \
  X(RESULT_LOST, 21, "result_lost", "applied once, its result is gone")      \
  X(DIVERGED, 22, "diverged", "members computed different results")          \
  X(APPLY_FAILED, 23, "apply_failed", "the machine raised an error")         \
  X(MACHINE, 24, "machine", "the machine cannot continue")                   \
  X(NOT_REPRESENTABLE, 25, "not_representable",                              \
    "this Lua version cannot represent the value")                           \
  X(NO_METHOD, 26, "no_method", "no such method")                            \
  X(EXISTS, 27, "exists", "already exists")                                  \
  X(NOT_FOUND, 28, "not_found", "not found")                                 \
  X(UNREACHABLE, 29, "unreachable", "no member could be reached")            \
  X(DENIED, 30, "denied", "permission denied")                               \
  X(ADDRESS_IN_USE, 31, "address_in_use", "the address is in use")           \
  X(PANIC, 32, "panic", "an internal check failed")                          \
  X(BUSY, 33, "busy", "another change is in progress, try again later")      \
  X(CONFLICT, 34, "conflict", "the configuration changed in the meantime")   \
  X(REMOVED, 35, "removed", "this member was removed from the cluster")      \
  X(TOO_STALE, 36, "too_stale", "no member has a recent enough state")       \
  X(ROLLED_BACK, 37, "rolled_back",                                          \
    "the directory is an older copy of itself")                              \
  X(LOST_COMMITS, 38, "lost_commits",                                        \
    "this member has committed entries that its leader lacks")              \
  X(KEY_EXPIRED, 39, "key_expired",                                          \
    "the key may have expired since the first attempt, whose outcome is "    \
    "unknown")

enum {
  RAFT_OK = 0,
#define X(symbol, number, name, text) RAFT_E##symbol = -(number),
  RAFT_ERRORS(X)
#undef X
};

/* Returns the short name of a code, such as "not_leader". Returns "ok" for 0
** and "unknown_code" for a number that is not in the table. Never NULL. */
const char *raft_error_name (int code);

/* Returns the human-readable description of a code. Never NULL. */
const char *raft_error_text (int code);

/* Returns whether a call that ends with this code had no effect and will have
** none: the command was refused before it was added to a log, or was never
** sent. A client that sent a command several times reports such a code only if
** every attempt was refused. After any other code, the command may or may not
** have been applied. */
bool raft_error_is_refusal (int code);

/* Returns the code that has this name ('size' bytes), or 0 if there is none. */
int raft_error_from_name (const char *name, size_t size);

/* A message that explains one error: "expected …, got …, at …". 'text' is
** always zero-terminated. Longer messages are truncated. */
struct raft_detail {
  char text[256];
};

/* Formats a message into 'detail', unless that is NULL, and returns 'code'. A
** function can therefore report an error in one line:
**   return raft_fail (detail, RAFT_ECORRUPT, "%s: ...", name);
** core/raft does not call raft_fail, since the engine produces no text. */
int raft_fail (struct raft_detail *detail, int code, const char *format, ...)
  __attribute__ ((cold, format (printf, 3, 4)));

/* Removes an incomplete UTF-8 character from the end of a truncated text. */
void raft_trim_character (char *text);

#endif
