/* SPDX-License-Identifier: MIT
**
** failure.h - classifies libuv errors on connections to other members. */

#ifndef RAFT_UV_NET_FAILURE_H
#define RAFT_UV_NET_FAILURE_H

#include "base/trace.h"
#include "port/net.h"

/* Classifies the libuv error 'status' so that the engine can tell whether the
** remote process may have ended. */
enum net_down real_failure_kind (int status);
/* Returns the reason that traces and the member's status report show for the
** libuv error 'status'. */
enum raft_reason real_failure_reason (int status);

#endif
