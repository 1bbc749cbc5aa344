/* SPDX-License-Identifier: MIT
**
** recover.h - Lua bindings for recovery after the loss of a majority. */

#ifndef RAFT_BINDINGS_RECOVER_H
#define RAFT_BINDINGS_RECOVER_H

#include "bindings/compat.h"
#include "recover/recover.h"

RAFT_HIDDEN_BEGIN

/* Adds these functions to the table on top of the stack:
**   directory_look { dir = …, limits = … } -> survivor
**   directory_recover { dir = …, into = …, limits = … } -> survivor
**   directory_is_within (path, outer) -> boolean
**   backup_read (directory, name [, options of node_init]) -> survivor
**   backup_create (path) -> name of a new, private file next to 'path'
**   backup_publish (name from backup_create, path)
** 'survivor' is a table that describes the stored log (see
** binding_survivor_push). On failure, the functions return nil, message,
** code. */
void binding_recover_open (lua_State *L);

/* Pushes { member = 1, cluster = "…", incarnation = "…", term = , last = ,
** last_term = , last_time = , snapshot = , configuration_index = ,
** configuration = payload }. */
void binding_survivor_push (lua_State *L,
                            const struct replica_survivor *survivor);

RAFT_HIDDEN_END

#endif
