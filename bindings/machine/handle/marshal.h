/* SPDX-License-Identifier: MIT
**
** marshal.h - converts the entries and results of a machine's requests from and
** to the Lua values that handle.c describes. Bad values raise Lua errors. */

#ifndef RAFT_BINDINGS_MACHINE_HANDLE_MARSHAL_H
#define RAFT_BINDINGS_MACHINE_HANDLE_MARSHAL_H

#include "bindings/machine/internal.h"
#include "bindings/value/field.h"
#include "port/machine.h"

/* Encodes the value on top of the stack, and replaces it by the userdata that
** owns the bytes. */
struct raft_buffer *machine_marshal_encode (lua_State *L);
/* Fills 'entry' from a table, and pushes the value that owns its payload. */
void machine_marshal_read_entry (lua_State *L, const struct field_table *table,
                                 struct machine_entry *entry);
/* Pushes the value of one result of the request. */
void machine_marshal_push_value (lua_State *L,
                                 const struct machine_request *request,
                                 const struct machine_result *result);
/* Pushes the list of all results, each with its 'status' and 'value'. */
void machine_marshal_push_results (lua_State *L,
                                   const struct machine_request *request);
/* Stores the request's signals in the table on top of the stack. */
void machine_marshal_set_signals (lua_State *L,
                                  const struct machine_request *request);
/* Pushes the bytes that a service counts and their limit, as far as the report
** has them. Returns how many values that is. */
int machine_marshal_push_usage (lua_State *L,
                                const struct machine_report *report);
/* Stores the status that only a Lua machine has in the table on top of the
** stack. 'lua' is NULL for another machine. */
void machine_marshal_set_status (lua_State *L, const struct lua_machine *lua);

#endif
