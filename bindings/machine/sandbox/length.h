/* SPDX-License-Identifier: MIT
**
** length.h - the length of a table, as a function of its keys alone.
**
** Lua's # may return any "border": an index whose next element is nil. Which
** one it finds in a list with holes depends on how the table was built, so a
** restart or a rollback can change it. A machine with a "steady length" gets
** the border of length.c instead. That is the greatest positive integer key,
** unless more than LENGTH_GAP_MAX keys in a row are missing before it. Which
** border it is then belongs to the semantics. */

#ifndef RAFT_BINDINGS_MACHINE_SANDBOX_LENGTH_H
#define RAFT_BINDINGS_MACHINE_SANDBOX_LENGTH_H

#include "base/types.h"
#include "bindings/compat.h"

/* Each length looks this far ahead, so that #{ nil, "message" } is 2. */
#define LENGTH_GAP_MAX 4

struct lua_machine;

/* Returns the steady border of the table at the positive index 'list'. It calls
** no metamethod. */
lua_Integer machine_length_border (lua_State *L, struct lua_machine *self,
                                   int list);
/* Returns whether the functions of 'table' must use that border for the value
** at 'list'. */
bool machine_length_is_steady (lua_State *L, const struct lua_machine *self,
                               int list);
/* Like binding_length, for those functions in any machine. */
lua_Integer machine_length_of (lua_State *L, struct lua_machine *self,
                               int list);

#endif
