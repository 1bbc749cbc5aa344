/* SPDX-License-Identifier: MIT
**
** macos.c - implements os.h for macOS. */

#include "os/os.h"

#ifdef __APPLE__

#include <copyfile.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/event.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* fsync leaves the data in the drive's cache (fsync(2)). uv_fs_fsync falls back
** to it after any error, and so could report a failed sync as a success. */
int os_sync (int file) {
  return fcntl (file, F_FULLFSYNC) == -1 ? -1 : 0;
}

int os_sync_data (int file) {
  return os_sync (file);
}

/* F_PREALLOCATE adds blocks at the end, and keeps the size (fcntl(2)). */
int os_allocate (int file, uint64_t size) {
  fstore_t store = { .fst_flags = F_ALLOCATEALL, .fst_posmode = F_PEOFPOSMODE };
  struct stat about;
  if (fstat (file, &about) != 0) {
    return errno;
  }
  store.fst_length = (off_t)size - about.st_size;
  if (store.fst_length > 0 && (fcntl (file, F_PREALLOCATE, &store) == -1
                               || ftruncate (file, (off_t)size) != 0)) {
    return errno == ENOTSUP ? EOPNOTSUPP : errno;
  }
  return 0;
}

int os_copy (int source, int target) {
  return fcopyfile (source, target, NULL, COPYFILE_DATA); /* copyfile(3) */
}

/* F_GETLK sees the lock of flock, but no process (xnu: lf_getlock). */
uint64_t os_lock_holder (int directory) {
  struct flock lock = { .l_type = F_RDLCK, .l_whence = SEEK_SET };
  return fcntl (directory, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK
           ? OS_HOLDER_UNKNOWN : 0;
}

bool os_is_remote (int file) {
  struct statfs about; /* statfs(2) */
  return fstatfs (file, &about) == 0 && (about.f_flags & MNT_LOCAL) == 0;
}

/* SIGPIPE goes to the process, so blocking it in one thread is not enough (xnu:
** soo_write). Accepted sockets inherit the option (xnu: sonewconn). */
int os_socket (int family) {
  int on = 1, fd = socket (family, SOCK_STREAM, 0);
  if (fd >= 0) {
    (void)fcntl (fd, F_SETFD, FD_CLOEXEC);
    (void)setsockopt (fd, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof on);
  }
  return fd;
}

int os_unacknowledged (int socket) {
  int bytes = 0;
  socklen_t size = sizeof bytes; /* getsockopt(2) */
  (void)getsockopt (socket, SOL_SOCKET, SO_NWRITE, &bytes, &size);
  return bytes;
}

/* Counts what was sent for the first time. The probes of a closed window are in
** neither number (xnu: tcp_output). */
uint64_t os_delivered (int socket) {
  struct tcp_connection_info info = { 0 };
  socklen_t size = sizeof info;
  (void)getsockopt (socket, IPPROTO_TCP, TCP_CONNECTION_INFO, &info, &size);
  return info.tcpi_txbytes - info.tcpi_txretransmitbytes;
}

/* A kqueue can watch another one, and exec closes it (xnu: kern_event.c). */
int os_either_readable (int one, int other) {
  struct kevent both[2];
  int set = kqueue ();
  EV_SET (&both[0], (uintptr_t)one, EVFILT_READ, EV_ADD, 0, 0, NULL);
  EV_SET (&both[1], (uintptr_t)other, EVFILT_READ, EV_ADD, 0, 0, NULL);
  if (set >= 0 && kevent (set, both, 2, NULL, 0, NULL) != 0) {
    (void)close (set);
    return -1;
  }
  return set;
}

#endif
