/* SPDX-License-Identifier: MIT
**
** file.h - file functions for Lua. */

#ifndef RAFT_BINDINGS_SYSTEM_FILE_H
#define RAFT_BINDINGS_SYSTEM_FILE_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds the file_* functions (see file.c) to the table on top of the stack. */
void binding_file_open (lua_State *L);
/* Opens /dev/null on any of descriptors 0, 1 and 2 that are closed. Otherwise
** the next sockets and files that the process opens would get these numbers.
** Log output would then be written into them, and libuv would abort. */
void binding_open_standard_files (void);

#endif
