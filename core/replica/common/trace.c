/* SPDX-License-Identifier: MIT
**
** trace.c - emits a member's trace records, and keeps its last error.
**
** An operator who reads the status may have no access to the trace. So the
** latest warning or error is also kept for the status, even if nobody listens
** to the trace. */

#include <string.h>

#include "replica/internal.h"

/* Returns whether the status shows a trace record of this kind as the member's
** last error. Log truncation is excluded because it is routine on followers.
** Unreachable members are excluded because the status lists them
** separately. */
static bool is_trouble (enum raft_trace_kind kind) {
  unsigned level = raft_trace_level_of (kind);
  return (level == RAFT_TRACE_ERROR || level == RAFT_TRACE_WARN)
         && kind != RAFT_TRACE_TRUNCATE && kind != RAFT_TRACE_UNREACHABLE
         && !raft_trace_is_output (kind);
}

static void note_trouble (struct replica *replica, enum raft_trace_kind kind,
                          const uint64_t fields[3], const char *text) {
  struct replica_trouble *last = &replica->trouble;
  last->kind = kind;
  memcpy (last->fields, fields, sizeof last->fields);
  last->time = replica->now;
  (void)raft_fail (&last->text, RAFT_OK, "%s", text != NULL ? text : "");
}

static void emit (struct replica *replica, enum raft_trace_kind kind,
                  const uint64_t fields[3], const char *text) {
  struct raft_tracer *tracer = replica->options.tracer;
  struct raft_trace trace;
  if (is_trouble (kind)) {
    note_trouble (replica, kind, fields, text);
  }
  if (tracer == NULL || (tracer->levels & raft_trace_level_of (kind)) == 0) {
    return;
  }
  memset (&trace, 0, sizeof trace);
  trace.time = replica->now;
  trace.member = replica->identity.member;
  trace.group = replica->options.group;
  trace.term = replica->term;
  trace.kind = kind;
  memcpy (trace.fields, fields, 3 * sizeof *fields);
  trace.text = text;
  tracer->emit (tracer, &trace);
}

void replica_trace (struct replica *replica, enum raft_trace_kind kind,
                    uint64_t a, uint64_t b, uint64_t c) {
  const uint64_t fields[3] = { a, b, c };
  emit (replica, kind, fields, NULL);
}

void replica_trace_text (struct replica *replica, enum raft_trace_kind kind,
                         uint64_t a, uint64_t b, const char *text) {
  const uint64_t fields[3] = { a, b, 0 };
  emit (replica, kind, fields, text);
}
