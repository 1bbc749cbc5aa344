/* SPDX-License-Identifier: MIT
**
** unlink.h - removes large files without delaying the log.
**
** Freeing the blocks and cached pages of a file can take a millisecond per MiB.
** The system does that when both its last name and its last descriptor are
** gone. So the file is opened and then unlinked, and another thread closes the
** descriptor. The alternative of truncating the file in steps would damage a
** snapshot that is still being read. */

#ifndef RAFT_UV_THREAD_UNLINK_H
#define RAFT_UV_THREAD_UNLINK_H

#include <pthread.h>
#include <sys/types.h>

#include "base/types.h"

/* If this many threads are busy, the next removal waits for the oldest
** thread. */
#define REAL_UNLINK_THREADS 8

/* A zeroed struct is ready for use. */
struct real_unlinker {
  pthread_t threads[REAL_UNLINK_THREADS];
  /* The process that started each thread, or 0 if the slot is unused. */
  pid_t started_by[REAL_UNLINK_THREADS];
  size_t next;
};

RAFT_HIDDEN_BEGIN

/* Like unlinkat, but the space of a large file is freed in the background. If
** the disk is nearly full, the space is freed before the function returns. */
int real_unlink (struct real_unlinker *unlinker, int directory,
                 const char *name);
/* Waits until all removed files are freed. */
void real_unlinker_finish (struct real_unlinker *unlinker);

RAFT_HIDDEN_END

#endif
