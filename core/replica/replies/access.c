/* SPDX-License-Identifier: MIT
**
** access.c - refuses calls that a client's role does not allow, and traces
** everything that is denied.
**
** Anybody can cause denials, so tracing them is rate-limited. The status counts
** every denial, traced or not. */

#include <string.h>

#include "base/checksum.h"
#include "replica/internal.h"
#include "replica/replies/internal.h"

#define DENIAL_PERIOD_US (10 * RAFT_SECOND)
#define DENIAL_TRACES 100 /* most denials traced per period */

void replica_trace_denial (struct replica *replica, const char *why) {
  struct replica_denials *denials = &replica->replies->denials;
  uint64_t hash = raft_checksum (why, strlen (why), 0);
  denials->count++;
  if (replica->now >= denials->period_end) {
    denials->period_end = replica->now + DENIAL_PERIOD_US;
    denials->traced = 0;
  }
  if (denials->traced == 0
      || (denials->traced < DENIAL_TRACES && hash != denials->last_hash)) {
    denials->traced++;
    denials->last_hash = hash;
    replica_trace_text (replica, RAFT_TRACE_DENIED, 0, 0, why);
  }
}

void replica_deny (struct replica *replica, const char *why) {
  replica_enter (replica);
  if (why != NULL) {
    replica_trace_denial (replica, why);
  } else {
    replica->replies->denials.count++;
  }
  replica_leave (replica);
}

void replica_answer_denied (struct replica *replica,
                            const struct replica_caller *caller,
                            const struct raft_client *client,
                            const char *method, enum raft_right right) {
  struct raft_detail why;
  if (client->access == RAFT_ACCESS_OPEN) {
    (void)raft_fail (&why, RAFT_EDENIED, "expected a connection through "
                     "admin.sock in the member's directory (--dir), or TLS "
                     "and the role admin");
  } else if (client->access == RAFT_ACCESS_NONE) {
    (void)raft_fail (&why, RAFT_EDENIED, "%s: expected TLS with a client "
                     "certificate (--tls DIR), got no certificate", method);
  } else {
    (void)raft_fail (&why, RAFT_EDENIED, "%s: expected the role %s, got %s "
                     "with the role %s", method, raft_right_roles (right),
                     client->name[0] != '\0' ? client->name
                                             : "a client without a name",
                     raft_access_name (client->access));
  }
  replica_trace_denial (replica, why.text);
  replica_answer_error (replica, caller, RAFT_EDENIED, why.text);
}
