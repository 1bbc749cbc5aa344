/* SPDX-License-Identifier: MIT
**
** report.c - the report of a Lua machine (port/report.h).
**
** The usage and the warnings of a service come from the function
** "service.report" of its class (lua/raft/service/state.lua). A library that is
** stored in the log may be too old to have it. */

#include "bindings/machine/requests/report.h"

#include <string.h>

#include "bindings/machine/call/call.h"
#include "bindings/machine/call/counts.h"
#include "bindings/machine/call/methods.h"
#include "bindings/machine/common/slots.h"

struct report_job {
  struct machine_job job; /* must be the first field */
  struct machine_report *report;
};

/* Replaces the value on top of the stack by its field 'name', or by nil if the
** value is no table. No metamethod runs. */
static void to_field (lua_State *L, const char *name) {
  if (lua_istable (L, -1)) {
    lua_pushstring (L, name);
    lua_rawget (L, -2);
  } else {
    lua_pushnil (L);
  }
  lua_replace (L, -2);
}

bool machine_push_library_function (lua_State *L, const char *name) {
  static const char library[] = "@raft/service";
  lua_Debug debug;
  if (!lua_getmetatable (L, MACHINE_SLOT_INSTANCE)) {
    lua_pushnil (L);
  }
  to_field (L, name);
  if (!lua_isfunction (L, -1)) {
    return false;
  }
  lua_pushvalue (L, -1);
  return lua_getinfo (L, ">S", &debug)
         && strncmp (debug.source, library, sizeof library - 1) == 0;
}

/* Pops the value on top of the stack. Returns false if it is no count. */
static bool pop_count (lua_State *L, uint64_t *count) {
  lua_Number number = lua_tonumber (L, -1);
  bool is_count = lua_type (L, -1) == LUA_TNUMBER && number >= 0
                  && number <= (lua_Number)RAFT_INDEX_MAX;
  *count = is_count ? (uint64_t)number : 0;
  lua_pop (L, 1);
  return is_count;
}

/* Reads usage[name][field] of the table at stack index 'answer'. */
static bool read_count (lua_State *L, int answer, const char *name,
                        const char *field, uint64_t *count) {
  lua_pushvalue (L, answer);
  to_field (L, "usage");
  to_field (L, name);
  to_field (L, field);
  return pop_count (L, count);
}

static void read_gauge (lua_State *L, int answer, const char *name,
                        struct machine_gauge *gauge) {
  lua_pushvalue (L, answer);
  to_field (L, "gauges");
  to_field (L, name);
  gauge->is_known = pop_count (L, &gauge->count);
}

static void read_usage (lua_State *L, int answer, const char *name,
                        struct machine_usage *usage) {
  (void)read_count (L, answer, name, "used", &usage->used);
  usage->has_limit = read_count (L, answer, name, "limit", &usage->limit);
}

/* Copies the string on top of the stack. It may quote a client's command, and
** is written to logs and terminals. So only printable ASCII passes. */
static void copy_text (lua_State *L, char copy[MACHINE_WARNING_BYTES]) {
  size_t size;
  const char *text = lua_tolstring (L, -1, &size);
  size = size < MACHINE_WARNING_BYTES ? size : MACHINE_WARNING_BYTES - 1;
  for (size_t i = 0; i < size; i++) {
    copy[i] = text[i] >= ' ' && text[i] <= '~' ? text[i] : '?';
  }
  copy[size] = '\0';
}

static void read_warnings (lua_State *L, int answer,
                           struct machine_report *report) {
  lua_pushvalue (L, answer);
  to_field (L, "warnings");
  for (int i = 1; lua_istable (L, -1) && i <= MACHINE_WARNINGS_MAX; i++) {
    lua_rawgeti (L, -1, i);
    to_field (L, "text");
    if (lua_type (L, -1) == LUA_TSTRING) {
      copy_text (L, report->warnings[report->warning_count++]);
    }
    lua_pop (L, 1);
  }
}

static void body_report (lua_State *L, struct machine_job *job) {
  struct machine_report *report = ((struct report_job *)job)->report;
  int answer;
  if (!machine_push_library_function (L, "service.report")) {
    report->has_accounts
      = machine_push_library_function (L, machine_method_name (METHOD_APPLY));
    return;
  }
  lua_pushvalue (L, MACHINE_SLOT_BEGIN);
  lua_call (L, 0, 0);
  lua_pushvalue (L, MACHINE_SLOT_INSTANCE);
  lua_call (L, 1, 1);
  answer = lua_gettop (L);
#define X(name) read_usage (L, answer, #name, &report->usage.name);
  MACHINE_USAGES (X)
#undef X
#define X(name) read_gauge (L, answer, #name, &report->gauges.name);
  MACHINE_GAUGES (X)
#undef X
  read_warnings (L, answer, report);
  lua_pushvalue (L, answer);
  to_field (L, "failed_timer");
  if (lua_type (L, -1) == LUA_TSTRING) {
    copy_text (L, report->failed_timer);
  }
  lua_pushvalue (L, answer);
  to_field (L, "has_accounts");
  report->has_accounts = lua_toboolean (L, -1);
  report->has_usage = true;
}

void machine_report_service (struct lua_machine *self,
                             struct machine_report *report) {
  struct machine_request request = { .status = RAFT_OK };
  struct report_job job = { { .self = self, .request = &request }, report };
  uint64_t spent = self->spent;
  locale_t outer;
  memcpy (report->restore_change, self->links.change,
          sizeof report->restore_change);
  if (self->L == NULL || self->halted != RAFT_OK || !self->options.sandbox
      || !self->has_signals) {
    return;
  }
  if (self->counts != NULL) {
    machine_counts_report (self->counts, report);
  }
  outer = uselocale (self->locale);
  self->transactions.is_passing = true; /* the report calls gauges */
  (void)machine_optional_call (&job.job, body_report);
  self->transactions.is_passing = false;
  (void)uselocale (outer);
  self->spent = spent;
}

void binding_machine_push_warnings (lua_State *L,
                                    const struct machine_report *report) {
  if (report->warning_count == 0) {
    lua_pushnil (L);
    return;
  }
  lua_createtable (L, (int)report->warning_count, 0);
  for (uint32_t i = 0; i < report->warning_count; i++) {
    lua_pushstring (L, report->warnings[i]);
    lua_rawseti (L, -2, (int)i + 1);
  }
}
