/* SPDX-License-Identifier: MIT
**
** unlink.c - removes large files without delaying the log. */

#include "uv/thread/unlink.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define LARGE_BYTES (1024 * 1024)
/* Files are freed in the background only if the disk has this much free
** space. */
#define AMPLE_BYTES ((uint64_t)1024 * 1024 * 1024)

static bool may_free_later (int directory, const char *name) {
  struct stat file;
  struct statvfs disk;
  return fstatat (directory, name, &file, AT_SYMLINK_NOFOLLOW) == 0
         && file.st_size >= LARGE_BYTES && fstatvfs (directory, &disk) == 0
         && (uint64_t)disk.f_bavail * disk.f_frsize >= AMPLE_BYTES;
}

static void *close_file (void *file) {
  (void)close ((int)(intptr_t)file);
  return NULL;
}

/* Joins the thread in 'slot' if this process started it. A forked child must
** not wait for its parent's threads, which do not exist in the child. */
static void join (struct real_unlinker *unlinker, size_t slot) {
  if (unlinker->started_by[slot] == getpid ()) {
    (void)pthread_join (unlinker->threads[slot], NULL);
  }
  unlinker->started_by[slot] = 0;
}

static void close_later (struct real_unlinker *unlinker, int file) {
  size_t slot = unlinker->next++ % REAL_UNLINK_THREADS;
  join (unlinker, slot);
  if (pthread_create (&unlinker->threads[slot], NULL, close_file,
                      (void *)(intptr_t)file) == 0) {
    unlinker->started_by[slot] = getpid ();
  } else {
    (void)close (file);
  }
}

int real_unlink (struct real_unlinker *unlinker, int directory,
                 const char *name) {
  int file = may_free_later (directory, name)
               ? openat (directory, name, O_RDONLY | O_CLOEXEC) : -1;
  int result = unlinkat (directory, name, 0);
  int number = errno;
  if (file >= 0) {
    close_later (unlinker, file);
  }
  errno = number;
  return result;
}

void real_unlinker_finish (struct real_unlinker *unlinker) {
  for (size_t slot = 0; slot < REAL_UNLINK_THREADS; slot++) {
    join (unlinker, slot);
  }
}
