/* SPDX-License-Identifier: MIT
**
** acknowledged.c - see acknowledged.h. This file cannot include uv.h, because
** the C library's struct tcp_info conflicts with the kernel's longer one. */

#include "uv/net/acknowledged.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

uint64_t real_socket_acknowledged (int descriptor, uint64_t *waiting) {
  struct tcp_info info = { 0 };
  socklen_t size = sizeof info;
  int in_kernel = 0;
  *waiting = 0;
  if (getsockopt (descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) == 0
      && info.tcpi_bytes_acked > 0
      && ioctl (descriptor, SIOCOUTQ, &in_kernel) == 0) {
    *waiting = (uint64_t)in_kernel;
  }
  return info.tcpi_bytes_acked;
}
