/* SPDX-License-Identifier: MIT
**
** recover.h - Lua bindings for recovery after the loss of a majority. */

#ifndef RAFT_BINDINGS_RECOVER_H
#define RAFT_BINDINGS_RECOVER_H

#include "bindings/compat.h"
#include "recover/recover.h"

/* Adds the following functions to the table on top of the stack. On failure,
** they return nil, message, code.
**
** directory_look (options) reads the member's data directory options.dir.
** directory_recover (options) also creates a new cluster from that data, in the
** directory options.into. backup_read (directory, name, init) verifies the
** backup file 'name' in 'directory'. If 'init' is given, a table like the
** options of node_init, it also restores the backup into init.dir. All three
** return a description of the stored log (see binding_survivor_push).
**
** directory_is_within (path, outer) returns whether 'path' is inside 'outer'.
** backup_head (bytes) decodes the header with which a backup begins.
** backup_link (path, name) returns whether it could make the hard link 'name'.
** backup_create (path) creates a private temporary file next to 'path' and
** returns its name. backup_publish (name, path, keeps_old_whole) moves that
** file to 'path', as real_directory_publish does.
** backup_remove (path) removes a file. Both free the old file in steps. */
void binding_recover_open (lua_State *L);

/* Pushes a table that describes the log stored in a directory or backup. Its
** field 'last' is the last log index, and 'snapshot' is the index of the newest
** usable snapshot, or 0. 'configuration' is encoded as in a log entry. */
void binding_survivor_push (lua_State *L,
                            const struct replica_survivor *survivor);

#endif
