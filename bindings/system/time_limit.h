/* SPDX-License-Identifier: MIT
**
** time_limit.h - ending the process when a user's code computes for too long.
** */

#ifndef RAFT_BINDINGS_SYSTEM_TIME_LIMIT_H
#define RAFT_BINDINGS_SYSTEM_TIME_LIMIT_H

#include <stdbool.h>

#include "bindings/compat.h"

#include "base/types.h"

struct timed_turn {
  /* points to the running Lua thread; NULL: nothing is being timed */
  lua_State *const *state;
  /* path prefix of luaraft's own Lua files; the string is not copied */
  const char *ours;
  int patience; /* multiplies the limit on processor time */
};

/* Adds two Lua functions to the table on top of the stack.
**
** patience (seconds) limits the processor time of one uninterrupted run of user
** code; 0 removes the limit.
**
** last_words (descriptor, exit_code, before, after) sets how the process ends
** when it exceeds the limit. The process writes the text 'before', an error
** message and the text 'after' to 'descriptor', and exits with 'exit_code'. */
void binding_time_limit_open (lua_State *L);
/* Starts timing a turn, which is one uninterrupted run of user code. Returns
** the previous turn. To resume timing the previous turn, pass that turn to this
** function again; the turn's time then restarts from zero. */
struct timed_turn binding_time_limit_begin (struct timed_turn next);
/* Ends the process if the user code that is being timed has used up its
** processor time. */
void binding_time_limit_check (lua_State *L);
/* Finds the innermost stack frame of the user's code, and describes it in *at.
** It skips luaraft's own Lua files, whose names begin with 'prefix'. Returns
** false if there is no such frame. */
bool binding_find_user_line (lua_State *L, const char *prefix, lua_Debug *at);

#endif
