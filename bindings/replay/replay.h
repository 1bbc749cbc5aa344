/* SPDX-License-Identifier: MIT
**
** replay.h - the userdata raft.replay, which tracks client sessions and the
** result hash so that a log can be applied offline.
**
**   local replay = core.replay { cluster = "16 digits" }
**   replay:read (contents of a snapshot) -> the machine's state, versions;
**       or nil, message, code. 'versions' holds the VERSION entries of the
**       running code and of a pending upgrade:
**       { current = { index = …, payload = … },
**         proposed = { index = …, payload = …, time = …, random = … } }
**   replay:limit { sessions = , session_bytes = , session_expire_us = }
**   replay:admit (encoded entry) -> whether to apply the entry, and the name
**       of its client. If it returns true, call 'keep' with the result.
**   replay:keep (is_ok, encoded result)
**   replay:hash () -> hash of all results, or nil if some are unknown */

#ifndef RAFT_BINDINGS_REPLAY_REPLAY_H
#define RAFT_BINDINGS_REPLAY_REPLAY_H

#include "base/types.h"
#include "bindings/compat.h"

RAFT_HIDDEN_BEGIN

/* Adds 'replay' to the table on top of the stack. */
void binding_replay_open (lua_State *L);

RAFT_HIDDEN_END

#endif
