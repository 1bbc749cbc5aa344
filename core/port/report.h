/* SPDX-License-Identifier: MIT
**
** report.h - what a machine says about its own size, and its warnings.
**
** A report is no part of the replicated state. It may differ between members,
** and making one changes no result and no hash. */

#ifndef RAFT_PORT_REPORT_H
#define RAFT_PORT_REPORT_H

#include <string.h>

#include "base/types.h"

#define MACHINE_WARNINGS_MAX 16
#define MACHINE_WARNING_BYTES 240 /* a longer warning is cut */
/* A service's further handlers, and those with longer names, share a row. */
#define MACHINE_HANDLERS_MAX 256
#define MACHINE_HANDLER_BYTES 64

/* X(name): what a service counts, and may limit (docs/services.md). */
#define MACHINE_USAGES(X) X(bytes) X(waiters) X(timers) X(failed_timers)

/* X(name): the gauges that the status shows (service/gauges.lua). */
#define MACHINE_GAUGES(X) X(dead_jobs) X(jobs) X(keys) X(leases) X(locks)

struct machine_gauge {
  uint64_t count;
  bool is_known;
};

struct machine_usage {
  uint64_t used;
  uint64_t limit;
  bool has_limit;
};

/* The runs of one handler of a service, by outcome. */
struct machine_calls {
  const char *kind; /* a constant: "command", "query" or "timer" */
  char name[MACHINE_HANDLER_BYTES];
  uint64_t ok, refused, failed;
  uint64_t waited;  /* attempts after which the command is in a wait queue */
  uint64_t took_ns;
};

struct machine_report {
  uint64_t bytes;       /* memory in use, with compact maps and garbage */
  uint64_t bytes_limit; /* the machine halts beyond it; 0: there is no report */
  /* The memory that the state needs, with room for the garbage that piles up
  ** between two collections, or with the reserve of a full state. Garbage
  ** may inflate this number, but not beyond raft_warning_level of the limit. */
  uint64_t bytes_needed;
  /* The machine is collecting garbage to learn 'bytes_needed', and continues
  ** with the next report, which should follow soon. */
  bool is_collecting;
  bool is_full; /* as the function is_full of struct machine would say */
  /* The machine is a service whose option 'bytes' bounds what it stores; or one
  ** whose library is too old to tell. */
  bool has_accounts;
  bool has_usage; /* the library of a service has told the usage */
#define X(name) struct machine_usage name;
  struct { MACHINE_USAGES (X) } usage;
#undef X
#define X(name) struct machine_gauge name;
  struct { MACHINE_GAUGES (X) } gauges;
#undef X
  /* Kind, key and error of the oldest failed timer, in printable ASCII. */
  char failed_timer[MACHINE_WARNING_BYTES];
  /* What a restore of the last snapshot would change, in printable ASCII. */
  char restore_change[MACHINE_WARNING_BYTES];
  /* Distinct texts of printable ASCII, since the code was loaded. */
  char warnings[MACHINE_WARNINGS_MAX][MACHINE_WARNING_BYTES];
  uint32_t warning_count;
  /* Those that have run since the code was loaded. */
  struct machine_calls handlers[MACHINE_HANDLERS_MAX];
  uint32_t handler_count;
};

/* Returns whether the text of an error is the refusal of a service. See
** lua/raft/service/running.lua. */
static inline bool machine_is_refusal (const char *text, size_t size) {
  static const char prefix[] = "refused(";
  return size >= sizeof prefix - 1
         && memcmp (text, prefix, sizeof prefix - 1) == 0;
}

static inline bool machine_report_has_warning (
  const struct machine_report *report, const char *text) {
  for (uint32_t i = 0; i < report->warning_count; i++) {
    if (strcmp (report->warnings[i], text) == 0) {
      return true;
    }
  }
  return false;
}

/* Returns the use above which a member warns that 'limit' is near: 80%. */
static inline uint64_t raft_warning_level (uint64_t limit) {
  return limit / 5 * 4 + limit % 5 * 4 / 5;
}

#endif
