/* SPDX-License-Identifier: MIT
**
** foreground.h - what it takes to run a user's command in place of a shell. */

#ifndef RAFT_BINDINGS_SYSTEM_FOREGROUND_H
#define RAFT_BINDINGS_SYSTEM_FOREGROUND_H

#include <stdbool.h>

#include "bindings/compat.h"

#include "base/types.h"

RAFT_HIDDEN_BEGIN

/* Gives the terminal on standard input to this process's group. */
void foreground_take_terminal (void);

/* Keeps a terminal from stopping this process. Ctrl-Z, or a pager that reads in
** the same job, would stop it, while the command's own group ran on. */
void foreground_ignore_stops (void);

/* Between fork and exec: starts a process in this process's group, which kills
** the group when the parent's end of the socket pair 'link' closes. That
** process closes 'unused'. Returns false and sets errno if it cannot start. */
bool foreground_guard (const int link[2], int unused);

/* take_signal () returns the name and number of a signal that has arrived, or
** nothing. From its first call on, INT, TERM, HUP, QUIT, USR1 and USR2 no
** longer end the process. Ignored signals stay ignored. */
int foreground_take_signal (lua_State *L);

RAFT_HIDDEN_END

#endif
