/* SPDX-License-Identifier: MIT
**
** own_lines.h - keeps the lines of luaraft's sandbox out of a machine's errors.
**
** A machine can store the text of an error, and those lines move between
** releases. The libraries for services keep their lines in errors, because each
** version of a machine stores their text. */

#ifndef RAFT_BINDINGS_MACHINE_COMMON_OWN_LINES_H
#define RAFT_BINDINGS_MACHINE_COMMON_OWN_LINES_H

#include "base/types.h"
#include "bindings/compat.h"

/* hide_line (error) -> the error, without such a position at its beginning. It
** changes nothing unless the sandbox has asked for that. */
int machine_hide_line (lua_State *L);

#endif
