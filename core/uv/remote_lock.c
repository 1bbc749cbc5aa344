/* SPDX-License-Identifier: MIT
**
** remote_lock.c - a lock that the server of a network file system sees. */

#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* for F_OFD_SETLK */
#endif

#include "uv/remote_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/vfs.h>
#else
#include <sys/mount.h>
#endif

#include "wal/record.h"

/* Open file description (OFD) locks are preferred. A traditional POSIX lock is
** lost when the process closes any descriptor of the file (fcntl(2)). */
#ifndef F_OFD_SETLK
#define F_OFD_SETLK F_SETLK
#endif

static bool is_remote (int directory) {
  struct statfs about;
  if (fstatfs (directory, &about) != 0) {
    return false;
  }
#ifdef __linux__
  switch ((uint32_t)about.f_type) { /* statfs(2), linux/magic.h */
    case 0x6969:     /* NFS */
    case 0xff534d42: /* CIFS */
    case 0xfe534d42: /* SMB 2 */
    case 0x00c36400: /* Ceph */
    case 0x01021997: /* 9P */
    case 0x65735546: /* FUSE, such as GlusterFS */
      return true;
    default: return false;
  }
#else
  return (about.f_flags & MNT_LOCAL) == 0;
#endif
}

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
  if (!is_reader && is_remote (directory)) {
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
