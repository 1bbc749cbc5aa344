/* SPDX-License-Identifier: MIT
**
** linux.c - implements os.h for Linux. */

#include "os/os.h"

#ifdef __linux__

#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

int os_sync (int file) {
  return fsync (file);
}

int os_sync_data (int file) {
  return fdatasync (file);
}

int os_allocate (int file, uint64_t size) {
  return posix_fallocate (file, 0, (off_t)size);
}

int os_copy (int source, int target) {
  ssize_t count;
  while ((count = sendfile (target, source, NULL, (size_t)1 << 30)) > 0) {
  }
  return (int)count;
}

/* For process 4711, the line in /proc/locks looks like this:
** "1: FLOCK  ADVISORY  WRITE 4711 08:02:131 0 EOF". */
uint64_t os_lock_holder (int directory) {
  char line[256];
  struct stat about;
  uint64_t holder = 0;
  FILE *locks = fopen ("/proc/locks", "re");
  if (locks == NULL) {
    return 0;
  }
  if (fstat (directory, &about) != 0) {
    about.st_ino = 0;
  }
  while (holder == 0 && fgets (line, sizeof line, locks) != NULL) {
    unsigned long long process, node;
    if (sscanf (line, "%*s FLOCK %*s %*s %llu %*x:%*x:%llu", &process, &node)
          == 2
        && node == about.st_ino) {
      holder = OS_HAS_PROC ? process : OS_HOLDER_UNKNOWN;
    }
  }
  (void)fclose (locks);
  return holder;
}

bool os_is_remote (int file) {
  struct statfs about;
  if (fstatfs (file, &about) != 0) {
    return false;
  }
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
}

int os_socket (int family) {
  return socket (family, SOCK_STREAM | SOCK_CLOEXEC, 0);
}

int os_unacknowledged (int socket) {
  int bytes = 0;
  return ioctl (socket, SIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

uint64_t os_delivered (int socket) {
  /* The kernel's struct tcp_info, up to tcpi_bytes_acked. glibc's is shorter,
  ** and the kernel's header conflicts with glibc's. */
  struct {
    uint8_t earlier[120];
    uint64_t bytes_acked;
  } info = { { 0 }, 0 };
  socklen_t size = sizeof info;
  (void)getsockopt (socket, IPPROTO_TCP, TCP_INFO, &info, &size);
  return info.bytes_acked;
}

int os_either_readable (int one, int other) {
  struct epoll_event readable = { .events = EPOLLIN };
  int set = epoll_create1 (EPOLL_CLOEXEC);
  if (set >= 0 && (epoll_ctl (set, EPOLL_CTL_ADD, one, &readable) != 0
                   || epoll_ctl (set, EPOLL_CTL_ADD, other, &readable) != 0)) {
    (void)close (set);
    return -1;
  }
  return set;
}

#endif
