/* SPDX-License-Identifier: MIT
**
** report.c - asks the machine for its report, and logs its warnings. */

#include "uv/report.h"

#include <string.h>

#include "replica/slow.h"
#include "uv/internal.h"

/* A report near the memory limit collects garbage. The next one waits this many
** times as long as that took, so reports take 5% of the machine's time. */
#define REST_FACTOR 20

/* ---- warnings ------------------------------------------------------------ */

static unsigned long long in_mib (uint64_t bytes) {
  return (bytes + RAFT_MIB - 1) / RAFT_MIB;
}

/* Describes in *advice how a service's limit 'bytes' and the memory limit do
** not fit. Returns false if they do. Half of the memory is for what 'bytes'
** does not count: reserves, events, and garbage. */
static bool advise (const struct machine_report *report,
                    struct raft_detail *advice) {
  const struct machine_usage *bytes = &report->usage.bytes;
  if (!report->has_accounts) {
    return false;
  } else if (!bytes->has_limit) {
    (void)raft_fail (advice, RAFT_OK, "the service's state comes from an older "
                     "library and has no limit, so it can grow until all "
                     "members stop with no_memory; add to its options: "
                     "luaraft upgrade MACHINE --set-options "
                     "'{\"service.bytes\":\"%lluMiB\"}'",
                     in_mib (report->bytes_limit) / 2);
  } else if (bytes->limit > report->bytes_limit / 2) {
    (void)raft_fail (advice, RAFT_OK, "the service's option bytes (%llu MiB) "
                     "does not fit into --memory (%llu MiB), so the memory "
                     "may be full before the service reaches that limit; "
                     "give --memory %lluMiB, or lower bytes with luaraft "
                     "upgrade --set-options", in_mib (bytes->limit),
                     in_mib (report->bytes_limit), 2 * in_mib (bytes->limit));
  } else if (report->bytes_limit > MACHINE_MEMORY_DEFAULT
             && bytes->limit <= report->bytes_limit / 4) {
    (void)raft_fail (advice, RAFT_OK, "the service refuses to grow beyond its "
                     "option bytes (%llu MiB), although --memory is %llu MiB; "
                     "to use that memory, raise bytes with luaraft upgrade "
                     "--set-options", in_mib (bytes->limit),
                     in_mib (report->bytes_limit));
  } else {
    return false;
  }
  return true;
}

static void log_news (struct real_server *server,
                      const struct machine_report *made) {
  struct real_report *report = &server->report;
  struct raft_detail advice;
  for (uint32_t i = 0; i < made->warning_count; i++) {
    if (!machine_report_has_warning (&report->latest, made->warnings[i])) {
      replica_warn (server->replica, made->warnings[i]);
    }
  }
  if (made->restore_change[0] != '\0'
      && report->latest.restore_change[0] == '\0') {
    (void)raft_fail (&advice, RAFT_OK, "a restore would change the state: %s",
                     made->restore_change);
    replica_warn (server->replica, advice.text);
  }
  if (report->is_of_present && advise (made, &advice)
      && strcmp (advice.text, report->advice.text) != 0) {
    report->advice = advice;
    replica_warn (server->replica, advice.text);
  }
}

/* ---- asking -------------------------------------------------------------- */

static void on_report (struct machine_request *request);

static void take_report (struct real_server *server) {
  struct real_report *report = &server->report;
  const struct machine_report *made = &server->apply.report;
  if (replica_is_spoiled (server->replica)) {
    report->is_pending = false; /* the report is not of the present state */
    return;
  }
  log_news (server, made);
  report->latest = *made;
  if (made->is_collecting && server->state == REAL_STATE_SERVING) {
    real_apply_report (&server->apply, on_report);
    return;
  }
  report->is_pending = false;
  report->is_fresh = report->is_of_present;
  report->rests_until
    = real_server_now (server) + REST_FACTOR * server->apply.report_us;
}

static void on_report (struct machine_request *request) {
  struct real_server *server = request->owner;
  struct machine_request *held = server->report.held;
  server->report.held = NULL;
  take_report (server);
  if (held != NULL) {
    held->done (held);
  }
}

/* Returns whether the member has replayed its log. Until then it may run an
** earlier version of the machine, with other options. */
static bool has_caught_up (struct real_server *server) {
  struct real_report *report = &server->report;
  struct replica_status status;
  replica_get_status (server->replica, &status);
  if (report->present == 0 && status.raft.leader != RAFT_ID_NONE
      && status.raft.commit_term == status.raft.term) {
    report->present = status.raft.commit;
  }
  return report->present != 0 && status.applied >= report->present;
}

static void call_check (struct real_server *server, void *argument) {
  struct real_report *report = &server->report;
  (void)argument;
  report->is_pending = true;
  report->is_of_present = has_caught_up (server);
  server->apply.report_us = 0;
  real_apply_report (&server->apply, on_report);
}

/* A state that is being rebuilt will be as large as it was. */
static void take_room (struct real_server *server) {
  struct real_apply *apply = &server->apply;
  if (apply->port.room != MACHINE_UNMEASURED && server->replica != NULL
      && !replica_is_spoiled (server->replica)) {
    apply->port.room = apply->is_full ? MACHINE_FULL : MACHINE_HAS_ROOM;
  }
}

void real_report_complete (struct real_server *server,
                           struct machine_request *request) {
  struct real_report *report = &server->report;
  take_room (server);
  report->is_fresh = false;
  if (request->operation != MACHINE_SWITCH || request->status != RAFT_OK
      || server->state != REAL_STATE_SERVING
      || server->apply.machine->report == NULL) {
    request->done (request);
    return;
  }
  report->held = request;
  if (!report->is_pending) { /* a pending one follows the switch */
    call_check (server, NULL);
  }
}

void real_report_check (struct real_server *server) {
  const struct real_report *report = &server->report;
  if (server->state == REAL_STATE_SERVING && !report->is_fresh
      && !report->is_pending && server->apply.machine->report != NULL
      && real_server_now (server) >= report->rests_until) {
    real_server_enter (server, call_check, NULL);
  }
}
