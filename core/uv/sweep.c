/* SPDX-License-Identifier: MIT
**
** sweep.c - the checks that a member runs every REAL_SWEEP_MS. */

#include "uv/inside.h"

static void on_directory_removed (struct fs_request *request) {
  struct raft_detail why = { "" }; /* real_disk_explain adds the cause */
  real_server_fail (request->owner, request->status, &why);
}

void real_on_sweep (uv_timer_t *timer) {
  struct real_server *server = timer->data;
  if (server->state == REAL_STATE_SERVING) {
    real_disk_watch (&server->disk, on_directory_removed);
  }
  real_security_refresh (server);
  real_disk_measure (&server->disk);
  real_report_sweep (server);
  real_links_sweep (server);
  real_connections_sweep (server);
}
