/* SPDX-License-Identifier: MIT
**
** failure.c - classifies libuv errors on connections to other members. */

#include "uv/net/failure.h"

#include <uv.h>

enum net_down real_failure_kind (int status) {
  switch (status) {
    case UV_ECONNREFUSED:
      return NET_DOWN_REFUSED;
    case UV_EOF:
    case UV_ECONNRESET:
    case UV_EPIPE:
    case UV_EPROTO:
      return NET_DOWN_ENDED;
    default:
      return NET_DOWN_SILENT;
  }
}

enum raft_reason real_failure_reason (int status) {
  switch (status) {
    case UV_ECONNREFUSED:
      return RAFT_REASON_NO_LISTENER;
    case UV_EHOSTUNREACH:
    case UV_ENETUNREACH:
      return RAFT_REASON_NO_ROUTE;
    default:
      return real_failure_kind (status) == NET_DOWN_ENDED
               ? RAFT_REASON_NO_GREETING
               : RAFT_REASON_NO_RESPONSE;
  }
}
