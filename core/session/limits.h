/* SPDX-License-Identifier: MIT
**
** limits.h - the limits of the session table, and what happens at them.
**
** A closed session refuses its commands, so all members must close the same
** sessions at the same entries.
**
** Rule: the limits come from the log. The machine's version has them. Until it
**       has one, the leader puts its own into each SESSION_OPEN entry. A
**       member's options count only if the latest such entry is from before
**       1.10, and so has none.
** Rule: the limit on the number of sessions is checked when one is opened, and
**       their idle time at each entry, by the times in the log.
** Rule: the size of a result closes no session, since members can differ in it.
**       Beyond session_bytes, each member frees results. Sessions are closed
**       only if their records alone exceed that limit. This holds once the
**       members have agreed on WIRE_FEATURE_KEEP_SESSIONS. Before that, the
**       results count too, as in older releases.
**
** Members apply entries in different batches, and learn the sizes of results at
** the end of a batch. So session_bytes is checked only at multiples of
** SESSION_TRIM_ENTRIES, where every member ends a batch. */

#ifndef RAFT_SESSION_LIMITS_H
#define RAFT_SESSION_LIMITS_H

#include "base/limit.h"
#include "session/session.h"

/* Extracts the limits of the session table from a member's limits. */
struct session_bounds session_bounds_of (
  const struct raft_limits *limits);

/* Returns the limits that are in force. */
static inline struct wire_session_limits session_limits (
  const struct session_table *table) {
  const struct session_bounds *given = &table->bounds;
  if (!given->is_of_version && table->logged.sessions != 0) {
    return table->logged;
  }
  return (struct wire_session_limits){ given->sessions_max, given->bytes_max,
                                       given->expire_us };
}

/* Takes the limits from a SESSION_OPEN entry, before its session is opened. */
void session_take_limits (struct session_table *table,
                          const struct wire_entry *entry);

/* If the table has more sessions than its limit allows, expires the least
** recently used session and returns its id. Otherwise returns 0. After a new
** machine version has lowered the limit, call this function until it returns
** 0. */
uint64_t session_expire_excess (struct session_table *table);

/* Brings the table within session_bytes, after a batch that has ended at a
** multiple of SESSION_TRIM_ENTRIES. 'agreed' holds the features in use there.
** Returns the id of a session that has expired, or 0 when it is done. Call this
** function repeatedly until it returns 0. */
uint64_t session_trim (struct session_table *table, uint64_t agreed);

#endif
