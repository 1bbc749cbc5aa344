/* SPDX-License-Identifier: MIT
**
** replay.h - the userdata raft.replay, which helps to apply a stored log to a
** machine without running a member. Like a member, it tracks client sessions,
** to skip retried commands, and keeps a running hash of the commands' results.
**
** core.replay takes a table whose field 'cluster' is the cluster's id in
** hexadecimal. The method limit (limits) sets the limits on the number, memory
** and lifetime of client sessions.
**
** read (contents, limits) loads the sessions and the hash from a snapshot's
** contents, and takes the session limits of its header (session/limits.h).
** It returns the machine's encoded state, and a table of the VERSION entries,
** which hold the machine's code. In that table, 'current' is the entry of the
** running code, and 'proposed' is the entry of a pending upgrade. On failure,
** read () returns nil, message, code.
**
** admit (entry) takes an encoded log entry, and returns whether the caller must
** apply the entry to the machine, and the name of the client that sent the
** entry. After applying the entry, the caller passes the encoded result to
** keep (is_ok, result). hash () returns the running hash of the results. It
** returns nil if read () has loaded a snapshot whose hash lacks some of the
** results before that snapshot. */

#ifndef RAFT_BINDINGS_REPLAY_REPLAY_H
#define RAFT_BINDINGS_REPLAY_REPLAY_H

#include "base/types.h"
#include "bindings/compat.h"

/* Adds the function 'replay', which creates the userdata, to the table on top
** of the stack. */
void binding_replay_open (lua_State *L);

#endif
