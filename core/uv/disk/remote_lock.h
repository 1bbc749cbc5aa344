/* SPDX-License-Identifier: MIT
**
** remote_lock.h - a lock that the server of a network file system sees.
**
** On Linux, a lock on a directory is visible only on the local computer, so two
** computers could run a member in the same shared directory. A lock on a
** regular file goes to the file server, unless the mount has the option nolock
** or local_lock (nfs(5), "Using file locks with NFS"). */

#ifndef RAFT_UV_REMOTE_LOCK_H
#define RAFT_UV_REMOTE_LOCK_H

#include "base/types.h"

/* Locks the file named "lock" in 'directory', with a shared lock if 'is_reader'
** is set, else with an exclusive one. A missing file is created only on a
** network file system, and only if 'is_reader' is false. Sets *file to the
** descriptor, or to -1 if the file does not exist. Returns 0, EWOULDBLOCK if
** the lock is already taken, or another errno value. */
int real_remote_lock (int directory, bool is_reader, int *file);
/* Unlocks the file, even if a forked child still has the descriptor. */
void real_remote_unlock (int file);

#endif
