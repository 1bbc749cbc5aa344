/* SPDX-License-Identifier: MIT
**
** admit.h - uses the session table to decide whether a client's entry is
** applied. Members and the replay tool (bindings/replay) share this code,
** because they must reach the same decisions. */

#ifndef RAFT_SESSION_ADMIT_H
#define RAFT_SESSION_ADMIT_H

#include "session/session.h"

RAFT_HIDDEN_BEGIN

/* Returns RAFT_OK, or the error with which the command is refused. On success,
** *is_fresh is true if the machine has to apply the command, and false if the
** command is a duplicate. *record is set to the record that holds, or will
** hold, the command's result. *record is left unchanged for a command that has
** neither a session nor an idempotency key. */
int replica_admit_command (struct session_table *table,
                           const struct wire_entry *entry,
                           struct session_record **record, bool *is_fresh);
/* Closes the entry's session. Errors: RAFT_EDENIED (another client owns the
** session), RAFT_ESESSION_EXPIRED (there is no such session). */
int replica_admit_close (struct session_table *table,
                         const struct wire_entry *entry);
/* If the table has more sessions than its limit allows, expires the least
** recently used session and returns its id. Otherwise returns 0. After a new
** machine version has lowered the limit, call this function until it returns
** 0. */
uint64_t replica_session_expire_excess (struct session_table *table);

RAFT_HIDDEN_END

#endif
