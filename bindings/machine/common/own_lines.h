/* SPDX-License-Identifier: MIT
**
** own_lines.h - keeps the lines of luaraft's sandbox out of a machine's errors.
**
** A machine can store the text of an error, so that text must not change when
** the sandbox's code moves in a later release. From semantics 7 on, the
** position is therefore removed. Positions in the libraries for services stay,
** because each version of a machine stores the source of those libraries. */

#ifndef RAFT_BINDINGS_MACHINE_COMMON_OWN_LINES_H
#define RAFT_BINDINGS_MACHINE_COMMON_OWN_LINES_H

#include "base/types.h"
#include "bindings/compat.h"

/* hide_line (error) -> the error, without such a position at its beginning. It
** changes nothing unless the sandbox has asked for that. */
int machine_hide_line (lua_State *L);

#endif
