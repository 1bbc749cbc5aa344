/* SPDX-License-Identifier: MIT
**
** call.h - runs C functions in protected calls of a machine.
**
** Almost any use of a Lua state can raise an error, if only for lack of memory,
** and outside lua_pcall that would abort the process. So every part passes its
** work to these functions as a 'body'. They tell an error of the machine's
** code, which all members get, from one that halts this member
** (common/halt.h). */

#ifndef RAFT_BINDINGS_MACHINE_CALL_CALL_H
#define RAFT_BINDINGS_MACHINE_CALL_CALL_H

#include "bindings/machine/internal.h"

/* Prepares a new Lua state for the functions below. May raise an error. */
void machine_call_open (lua_State *L, struct lua_machine *self);
/* Returns the machine to which a Lua state or coroutine belongs. */
static inline struct lua_machine *machine_of (lua_State *L) {
  void *self;
  (void)lua_getallocf (L, &self);
  return self;
}

/* Runs 'body' in a protected call. Returns RAFT_OK, RAFT_EAPPLY_FAILED when the
** machine has raised an error (left at stack index MACHINE_SLOT_ERROR), or the
** error code that halted the machine. */
int machine_protected_call (struct machine_job *job,
                            void (*body) (lua_State *,
                                          struct machine_job *));
/* Like machine_protected_call, but a failure never halts the machine. Use it
** only for nonessential calls that do not change the state. On failure, returns
** false and stores a message in the request. */
bool machine_optional_call (struct machine_job *job,
                            void (*body) (lua_State *, struct machine_job *));
/* Copies the last Lua error to request->message, as one line. Allocates no
** memory. */
void machine_report_error (struct lua_machine *self,
                           struct machine_request *request);
/* Lets a halted machine continue. This is safe only if the Lua call that halted
** the machine did not change the replicated state. */
void machine_resume (struct lua_machine *self);

/* Resets the instruction count, so that the next Lua call may use the whole
** instruction limit. */
void machine_begin_call (struct lua_machine *self);
/* Gives 'L' the hook that the machine's calls need, or none. */
void machine_reset_hook (lua_State *L, const struct lua_machine *self);

/* For Lua: announces a file of the user's, see machine_lines_load. */
int machine_count_file (lua_State *L);
/* Makes later calls abort as soon as *cancelled is true. Passing NULL switches
** this off. */
void machine_state_watch (struct lua_machine *self, _Atomic bool *cancelled);
/* Calls a function with 'count' arguments in the middle of the machine's call,
** without counting its work. Leaves its first result, or its error. */
void machine_call_uncounted (lua_State *L, struct lua_machine *self, int count);

#endif
