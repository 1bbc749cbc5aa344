/* SPDX-License-Identifier: MIT
**
** wakeup.h - wakes an event loop from another thread, through a pipe.
**
** This replaces uv_async_t, with which the loop can block: if the sending
** thread is suspended in the middle of uv_async_send, the loop spins until
** that thread runs again (uv__async_spin in libuv). On a busy computer this
** can take longer than anything else in the loop.
**
** Wakeups may be merged, so several calls of real_wakeup_send can result in a
** single call of 'received'. */

#ifndef RAFT_UV_THREAD_WAKEUP_H
#define RAFT_UV_THREAD_WAKEUP_H

#include <uv.h>

#include "base/types.h"

struct real_wakeup {
  uv_poll_t poll;
  uv_file ends[2];                          /* read end, write end */
  void (*received) (struct real_wakeup *wakeup); /* on the loop's thread */
  void *owner;
};

/* The caller has set 'received' and 'owner'.
** Errors: RAFT_ENOMEM, also if no file descriptors are left. */
int real_wakeup_start (struct real_wakeup *wakeup, uv_loop_t *loop);
void real_wakeup_send (const struct real_wakeup *wakeup); /* from any thread */
/* Closes the wakeup. No thread may call real_wakeup_send afterwards. The struct
** must stay valid until the loop has closed its handles. */
void real_wakeup_end (struct real_wakeup *wakeup);

#endif
