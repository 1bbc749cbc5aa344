/* SPDX-License-Identifier: MIT
**
** poll.c - waits for input. On macOS, poll "does not support devices"
** (poll(2)), so select waits for the descriptors that it can take. */

#include "os/os.h"

#include <errno.h>
#include <poll.h>
#include <sys/select.h>

int os_poll_readable (struct pollfd *polled, size_t count, int wait_ms) {
  struct timeval wait = { wait_ms / 1000, wait_ms % 1000 * 1000 };
  fd_set set;
  size_t taken = 0;
  int found;
  FD_ZERO (&set);
  while (taken < count && (unsigned)polled[taken].fd < FD_SETSIZE) {
    FD_SET (polled[taken].fd, &set);
    taken++;
  }
  if (OS_LINUX || taken < count) {
    return poll (polled, (nfds_t)count, wait_ms);
  }
  found = select (FD_SETSIZE, &set, NULL, NULL, wait_ms < 0 ? NULL : &wait);
  for (size_t i = 0; found > 0 && i < count; i++) {
    polled[i].revents = FD_ISSET (polled[i].fd, &set) ? POLLIN : 0;
  }
  /* Only poll tells which descriptor is closed. */
  return found < 0 && errno == EBADF ? poll (polled, (nfds_t)count, 0) : found;
}

bool os_has_ended (int socket) {
#ifdef POLLRDHUP
  struct pollfd polled = { socket, POLLRDHUP, 0 };
#else /* xnu reports an end of file as POLLHUP, along with POLLIN */
  struct pollfd polled = { socket, POLLIN, 0 };
#endif
  return poll (&polled, 1, 0) > 0 && (polled.revents & ~POLLIN) != 0;
}
