/* SPDX-License-Identifier: MIT
**
** periodic_checks.c - the checks that a member runs every REAL_CHECKS_MS. */

#include "replica/host.h"
#include "replica/slow.h"
#include "uv/internal.h"

static void on_directory_removed (struct fs_request *request) {
  struct raft_detail why = { "" }; /* real_disk_explain adds the cause */
  real_server_fail (request->owner, request->status, &why);
}

/* One periodic check asks the machine for its line, and the next one warns. */
static void name_stalled_call (struct real_server *server,
                               const struct machine_request *request) {
  struct real_apply *apply = &server->apply;
  apply->stalled_checks++;
  if (apply->stalled_checks == 1) {
    apply->place.is_known = false;
    real_apply_interrupt (apply, request);
  } else if (apply->stalled_checks == 2) {
    replica_warn_of_call (server->replica, request,
                          apply->place.is_known ? apply->place.text : "");
  }
}

static void check_running_call (struct real_server *server, void *argument) {
  raft_time ran_us;
  struct machine_request *request
    = real_worker_stuck (&server->apply.worker, &ran_us);
  (void)argument;
  if (request == NULL || (request->operation != MACHINE_APPLY
                          && request->operation != MACHINE_QUERY)) {
    return;
  }
  if (request->operation == MACHINE_QUERY
      && replica_should_cancel (server->replica, request, ran_us)) {
    request->is_cancelled = true;
    real_apply_interrupt (&server->apply, request);
  }
  if (ran_us >= server->options.limits.apply_stall_us) {
    name_stalled_call (server, request);
  }
}

static void report_space (struct real_server *server, void *argument) {
  (void)argument;
  if (server->disk.space.bytes > 0) {
    replica_on_free_space (server->replica, server->disk.space.free_bytes);
  }
}

void real_on_periodic_checks (uv_timer_t *timer) {
  struct real_server *server = timer->data;
  if (server->state == REAL_STATE_SERVING) {
    struct raft_detail ignored; /* the start has warned of a missing socket */
    (void)real_admin_start (server, &ignored);
    real_disk_watch (&server->disk, on_directory_removed);
    real_server_enter (server, report_space, NULL);
    real_results_file_store (server);
  }
  if (server->has_apply_thread) {
    real_server_enter (server, check_running_call, NULL);
  }
  real_security_refresh (server);
  real_disk_measure (&server->disk);
  real_report_check (server);
  real_links_check (server);
  real_connections_check (server);
}
