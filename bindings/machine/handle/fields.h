/* SPDX-License-Identifier: MIT
**
** fields.h - reads a state field by field. Nothing here decodes a value, so a
** tool can examine a state that would not fit its memory as Lua tables. */

#ifndef RAFT_BINDINGS_MACHINE_HANDLE_FIELDS_H
#define RAFT_BINDINGS_MACHINE_HANDLE_FIELDS_H

#include "bindings/compat.h"
#include "wire/value.h"

struct lua_machine;

/* Pushes a table with the encoded values of an encoded map, by their string
** keys. If an earlier result is at stack index 'like', its strings are reused
** for the values that are equal. */
void machine_fields_push (lua_State *L, struct wire_view map, int like);
/* Pushes a table about what a conversion costs. Its 'plain' says how many
** tables and pairs each field of the instance has outside of compact maps. Its
** 'checked' is that of lua/raft/service/running.lua. Returns 1, or 0 if the
** machine cannot tell. */
int machine_fields_push_costs (lua_State *L, struct lua_machine *self);

/* core.machine_head (bytes, at) reads the header of the encoded table that
** begins at the position 'at'. It returns the number of its pairs, whether they
** have keys, and the position of the first. For another value: nothing. */
int machine_fields_head (lua_State *L);
/* core.machine_skip (bytes, at) returns the position after an encoded value. */
int machine_fields_skip (lua_State *L);
/* core.machine_scalars (bytes, at) counts the scalars in an encoded value,
** without keys and nulls. */
int machine_fields_scalars (lua_State *L);
/* core.machine_difference (bytes, other) describes where two encoded values
** differ, or returns nil. */
int machine_fields_difference (lua_State *L);

#endif
