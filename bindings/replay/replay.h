/* SPDX-License-Identifier: MIT
**
** replay.h - the userdata raft.replay: the sessions and the result hash of a
** member, for applying its log without it.
**
**   local replay = core.replay { cluster = "16 digits" }
**   replay:read (contents of a snapshot) -> the machine's state, and { current
**       = { index, payload }, proposed = { index, payload, time, random } }:
**       VERSION entries; or nil, message, code
**   replay:limit { sessions = , session_bytes = , session_expire_us = }
**   replay:admit (encoded entry) -> whether the machine gets it, and the name
**       of its client. After true, 'keep' must follow.
**   replay:keep (is_ok, encoded result)
**   replay:hash () -> of all results; nil: some are unknown */

#ifndef RAFT_BINDINGS_REPLAY_REPLAY_H
#define RAFT_BINDINGS_REPLAY_REPLAY_H

#include "base/types.h"
#include "bindings/compat.h"

RAFT_HIDDEN_BEGIN

/* Adds 'replay' to the table on top of the stack. */
void binding_replay_open (lua_State *L);

RAFT_HIDDEN_END

#endif
