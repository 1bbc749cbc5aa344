/* SPDX-License-Identifier: MIT
**
** admit.h - decides by the session table what an entry of a client does.
** Members and the replay of a log (bindings/replay) must decide alike. */

#ifndef RAFT_SESSION_ADMIT_H
#define RAFT_SESSION_ADMIT_H

#include "session/session.h"

RAFT_HIDDEN_BEGIN

/* Returns RAFT_OK, or why the command is refused. 'is_fresh': the machine has
** to apply the command; otherwise it is a repetition. 'record' stays as it is
** for a command without a session or a key. */
int replica_admit_command (struct session_table *table,
                           const struct wire_entry *entry,
                           struct session_record **record, bool *is_fresh);
/* Closes the entry's session. Errors: RAFT_EDENIED, RAFT_ESESSION_EXPIRED. */
int replica_admit_close (struct session_table *table,
                         const struct wire_entry *entry);
/* After a version has lowered the limit: expires a session that exceeds it, and
** returns its id. To be called until it returns 0. */
uint64_t replica_session_expire_excess (struct session_table *table);

RAFT_HIDDEN_END

#endif
