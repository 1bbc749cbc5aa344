/* SPDX-License-Identifier: MIT
**
** wakeup.c - wakes an event loop from another thread. */

#include "uv/thread/wakeup.h"

#include <errno.h>
#include <unistd.h>

#include "base/error.h"

static void close_ends (struct real_wakeup *wakeup) {
  (void)close (wakeup->ends[0]);
  (void)close (wakeup->ends[1]);
}

static void on_readable (uv_poll_t *poll, int status, int events) {
  struct real_wakeup *wakeup = poll->data;
  char bytes[64];
  (void)status;
  (void)events;
  while (read (wakeup->ends[0], bytes, sizeof bytes) == (ssize_t)sizeof bytes) {
  }
  wakeup->received (wakeup);
}

int real_wakeup_start (struct real_wakeup *wakeup, uv_loop_t *loop) {
  if (uv_pipe (wakeup->ends, UV_NONBLOCK_PIPE, UV_NONBLOCK_PIPE) != 0) {
    return RAFT_ENOMEM;
  }
  if (uv_poll_init (loop, &wakeup->poll, wakeup->ends[0]) != 0) {
    close_ends (wakeup);
    return RAFT_ENOMEM;
  }
  wakeup->poll.data = wakeup;
  (void)uv_poll_start (&wakeup->poll, UV_READABLE, on_readable);
  return RAFT_OK;
}

/* A write that fails because the pipe is full is ignored, since the bytes in
** the pipe will wake the loop anyway. */
void real_wakeup_send (const struct real_wakeup *wakeup) {
  while (write (wakeup->ends[1], "", 1) < 0 && errno == EINTR) {
  }
}

void real_wakeup_end (struct real_wakeup *wakeup) {
  (void)uv_poll_stop (&wakeup->poll);
  uv_close ((uv_handle_t *)&wakeup->poll, NULL);
  close_ends (wakeup);
}
