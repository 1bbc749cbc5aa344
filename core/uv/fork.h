/* SPDX-License-Identifier: MIT
**
** fork.h - tells whether an object was inherited through fork(2).
**
** A child shares its parent's sockets and epoll sets, and has none of its
** threads. So an object stores the generation in which it was made, and leaves
** all of these alone in any other. Comparing getpid () instead would cost a
** system call each time, and process ids are reused. */

#ifndef RAFT_UV_FORK_H
#define RAFT_UV_FORK_H

#include "base/types.h"

/* Starts to count forks, and stores the current generation in *generation.
** Errors: RAFT_ENOMEM. */
int real_fork_watch (unsigned *generation);

/* Returns whether 'generation' is that of an ancestor of this process. May be
** called in a signal handler. */
bool real_fork_is_inherited (unsigned generation);

#endif
