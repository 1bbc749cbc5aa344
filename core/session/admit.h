/* SPDX-License-Identifier: MIT
**
** admit.h - uses the session table to decide whether a client's entry is
** applied. Members and the replay tool (bindings/storage) share this code,
** because they must reach the same decisions.
**
** A client may outlive the log that opened its session: the cluster is
** restored, recovered from a member that lagged, or initialised again. If the
** new log gave that number to another client, each would get the other's
** results for commands that were never applied.
**
** Rule: once the members have agreed on WIRE_FEATURE_RANDOM_SESSIONS, a new
**       session has the random number that the leader put into its entry.
**       Before that, it has the entry's index, as in older builds. */

#ifndef RAFT_SESSION_ADMIT_H
#define RAFT_SESSION_ADMIT_H

#include "session/session.h"

/* Returns the session number that a leader derives from 64 random bits. It has
** 14 digits: more than the indexes of earlier sessions, and no more than Lua
** 5.1 and lua-cjson print exactly. */
uint64_t session_draw (uint64_t random);
/* Opens the session of a SESSION_OPEN entry, and sets *id to its number.
** 'agreed' holds the features in use at that entry. Sets *expired to the
** session that had to make room, or to 0. Errors: RAFT_EOVERLOADED (the number
** is in use; the client asks again). */
int session_admit_open (struct session_table *table,
                        const struct wire_entry *entry, uint64_t agreed,
                        uint64_t *id, uint64_t *expired);
/* Returns RAFT_OK, or the error with which the command is refused. On success,
** *is_fresh is true if the machine has to apply the command, and false if the
** command is a duplicate. *record is set to the record that holds, or will
** hold, the command's result. *record is left unchanged for a command that has
** neither a session nor an idempotency key. */
int session_admit_command (struct session_table *table,
                           const struct wire_entry *entry, uint64_t agreed,
                           struct session_record **record, bool *is_fresh);
/* Closes the entry's session. Errors: RAFT_EDENIED (another client owns the
** session), RAFT_ESESSION_EXPIRED (there is no such session). */
int session_admit_close (struct session_table *table,
                         const struct wire_entry *entry);
/* Applies an entry of any kind to the table and to the features in *agreed, for
** a replay that answers no client. Sets *is_fresh if the machine must apply the
** entry, and *record to the record for its result, or to NULL. Returns RAFT_OK,
** or the error with which a member refuses the entry. */
int session_admit_again (struct session_table *table, uint64_t *agreed,
                         const struct wire_entry *entry,
                         struct session_record **record, bool *is_fresh);
/* Returns a hash of what decides whether the commands after the entry of 'time'
** are applied, so that tests can compare tables. It covers no results. */
uint64_t session_admit_hash (const struct session_table *table, raft_time time);

#endif
