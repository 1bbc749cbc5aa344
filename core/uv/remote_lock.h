/* SPDX-License-Identifier: MIT
**
** remote_lock.h - a lock that the server of a network file system sees.
**
** Linux keeps locks on directories on the local computer, so two computers
** could serve one directory. Locks on regular files go to the server, unless
** the mount has the option nolock or local_lock (nfs(5), "Using file locks with
** NFS"). */

#ifndef RAFT_UV_REMOTE_LOCK_H
#define RAFT_UV_REMOTE_LOCK_H

#include "base/types.h"

RAFT_HIDDEN_BEGIN

/* Locks the file "lock" of a directory. Creates it only on a network file
** system, and not for a reader. Sets *file to its descriptor, or to -1 if there
** is none. Returns 0, EWOULDBLOCK if it is locked, or another errno value. */
int real_remote_lock (int directory, bool is_reader, int *file);
/* Unlocks the file, also for processes that were forked meanwhile. */
void real_remote_unlock (int file);

RAFT_HIDDEN_END

#endif
