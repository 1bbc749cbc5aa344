/* SPDX-License-Identifier: MIT
**
** remote_lock.c - a lock that the server of a network file system sees. */

#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* for F_OFD_SETLK */
#endif

#include "uv/disk/remote_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "os/os.h"
#include "wal/record.h"

/* Open file description (OFD) locks are preferred. A traditional POSIX lock is
** lost when the process closes any descriptor of the file (fcntl(2)). */
#ifndef F_OFD_SETLK
#define F_OFD_SETLK F_SETLK
#endif

static int set_lock (int file, short type) {
  struct flock lock = { .l_type = type, .l_whence = SEEK_SET };
  if (fcntl (file, F_OFD_SETLK, &lock) == 0) {
    return 0;
  }
  return errno == EACCES ? EWOULDBLOCK : errno;
}

/* An existing lock file is locked even on a local disk, because this computer
** may export the directory to other computers. */
int real_remote_lock (int directory, bool is_reader, int *file) {
  int flags = is_reader ? O_RDONLY : O_RDWR;
  if (!is_reader && os_is_remote (directory)) {
    flags |= O_CREAT;
  }
  *file = openat (directory, WAL_NAME_LOCK, flags | O_CLOEXEC, 0666);
  if (*file < 0) {
    return errno == ENOENT ? 0 : errno;
  }
  return set_lock (*file, is_reader ? F_RDLCK : F_WRLCK);
}

void real_remote_unlock (int file) {
  (void)set_lock (file, F_UNLCK);
}
