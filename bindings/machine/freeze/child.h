/* SPDX-License-Identifier: MIT
**
** child.h - a forked process that sends bytes to its parent. Linux only.
**
** A member uses such a child to encode a snapshot or to test an upgrade while
** commands continue. The child has a copy of the parent's memory, and no
** descriptor but its end of a pipe. The child is killed when the thread that
** forked it ends. */

#ifndef RAFT_BINDINGS_MACHINE_FREEZE_CHILD_H
#define RAFT_BINDINGS_MACHINE_FREEZE_CHILD_H

#include "base/buffer.h"
#include "port/report.h"
#include "port/state.h"

/* The result that the child reports after it has sent all its bytes. */
struct child_result {
  int status;
  enum machine_evidence evidence;
  uint64_t hash;
  uint64_t restored_hash; /* hash of the state after a test restore */
  char message[256];
  /* The fields of these names in struct machine_links. */
  uint64_t suspects;
  char change[MACHINE_WARNING_BYTES];
};

struct machine_child;

typedef void machine_child_body (struct machine_child *child, void *argument,
                                 struct child_result *result);

/* Runs 'body' in a new process. Returns NULL if the system is not supported or
** the process cannot be started. */
struct machine_child *machine_child_start (machine_child_body *body,
                                           void *argument);
/* In the child: sends bytes, and waits while the pipe is full. */
void machine_child_write (struct machine_child *child,
                          const struct raft_buffer *bytes);
/* In the parent: appends to 'out' up to 'most' bytes that the child has sent.
** Never waits. Once the child has ended and all its bytes have been read, sets
** *result and returns RAFT_OK. Returns RAFT_EBUSY if the caller must call
** again. Errors: RAFT_ECLOSED (the child was killed, or hangs), RAFT_ENOMEM. */
int machine_child_read (struct machine_child *child, struct raft_buffer *out,
                        size_t most, struct child_result *result);
/* Kills the child process if it still runs, and frees 'child'. Accepts NULL. */
void machine_child_free (struct machine_child *child);

#endif
