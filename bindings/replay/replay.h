/* SPDX-License-Identifier: MIT
**
** replay.h - the userdata raft.replay, which tracks client sessions and the
** result hash so that a log can be applied offline.
**
** core.replay takes a table whose field 'cluster' is the cluster's id in
** hexadecimal. The method limit () sets the limits of the session table.
**
** read (contents) loads a snapshot, and returns the machine's state and a table
** of VERSION entries. In that table, 'current' is the entry of the running
** code, and 'proposed' is the entry of a pending upgrade. On failure, read ()
** returns nil, message, code.
**
** admit (entry) takes an encoded log entry, and returns whether to apply it and
** the name of its client. After applying the entry, pass the encoded result to
** keep (is_ok, result). hash () returns the hash of all results, or nil if some
** results are unknown. */

#ifndef RAFT_BINDINGS_REPLAY_REPLAY_H
#define RAFT_BINDINGS_REPLAY_REPLAY_H

#include "base/types.h"
#include "bindings/compat.h"

RAFT_HIDDEN_BEGIN

/* Adds 'replay' to the table on top of the stack. */
void binding_replay_open (lua_State *L);

RAFT_HIDDEN_END

#endif
