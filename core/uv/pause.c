/* SPDX-License-Identifier: MIT
**
** pause.c - drops the requests that may have waited through a long pause of the
** process, as in a frozen container.
**
** A client's retry can wait in a socket until its idempotency key has expired.
** It would then be applied as a new command. A client that is still there
** connects again, and knows whether it may still retry. */

#include "replica/host.h"
#include "uv/internal.h"

/* An idle loop wakes only for each periodic check, which must not look like a
** pause. */
#define PAUSE_LEAST_US (3 * REAL_CHECKS_MS * RAFT_MILLISECOND)
/* The time to accept the connections that the kernel has queued meanwhile. */
#define DRAIN_US RAFT_SECOND

static void refuse_commands (struct real_server *server, void *argument) {
  (void)argument;
  replica_on_paused (server->replica);
}

void real_pause_check (struct real_server *server) {
  raft_time now = server->clock.port.now (&server->clock.port);
  raft_time passed = server->awake_at != 0 ? now - server->awake_at : 0;
  server->awake_at = now;
  if (passed > PAUSE_LEAST_US
      && passed > server->options.limits.key_expire_us / 2) {
    server->drains_until = now + DRAIN_US;
  }
  if (now < server->drains_until) {
    real_connections_reset (server);
    real_server_enter (server, refuse_commands, NULL);
  }
}
