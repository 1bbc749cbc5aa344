/* SPDX-License-Identifier: MIT
**
** acknowledged.h - asks the kernel how much the peer of a socket has taken. */

#ifndef RAFT_UV_NET_ACKNOWLEDGED_H
#define RAFT_UV_NET_ACKNOWLEDGED_H

#include "base/types.h"

RAFT_HIDDEN_BEGIN

/* Returns how many bytes the peer's host has acknowledged, whoever wrote them
** to the socket. Sets *waiting to the number of bytes that it has not. Both are
** 0 if the socket is not a TCP socket, or if the kernel does not count. */
uint64_t real_socket_acknowledged (int descriptor, uint64_t *waiting);

RAFT_HIDDEN_END

#endif
