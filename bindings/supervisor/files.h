/* SPDX-License-Identifier: MIT
**
** files.h - the files of a supervised program. */

#ifndef RAFT_BINDINGS_SUPERVISOR_FILES_H
#define RAFT_BINDINGS_SUPERVISOR_FILES_H

#include "base/types.h"
#include "bindings/compat.h"

/* Pushes a table that describes a file, without following a last link unless
** 'follows' is set. Returns 0, or an errno value and pushes nothing. */
int files_push (lua_State *L, const char *path, bool follows);

/* Like files_push, for a descriptor of another thread. Returns ENOTSUP if it is
** neither a regular file nor a directory. */
int files_push_open (lua_State *L, int thread, int fd);

/* Adds the functions of files.c to the table on top of the stack. */
void files_open (lua_State *L);

#endif
