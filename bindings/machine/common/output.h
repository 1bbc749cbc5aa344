/* SPDX-License-Identifier: MIT
**
** output.h - print, and the tracebacks of Lua errors (port/output.h).
**
** Both go to the member's log, as a help for debugging. They are no part of the
** replicated state or of any result. */

#ifndef RAFT_BINDINGS_MACHINE_COMMON_OUTPUT_H
#define RAFT_BINDINGS_MACHINE_COMMON_OUTPUT_H

#include "bindings/compat.h"
#include "port/output.h"

struct lua_machine;

/* A version of a machine's code logs the errors of this many places. */
#define MACHINE_TRACED_MAX 64

/* Only the first error of each place is logged, since a machine may refuse
** thousands of commands with error(). */
struct machine_tracebacks {
  uint64_t logged[MACHINE_TRACED_MAX]; /* hashes of places */
  uint32_t logged_count;
  /* The latest error of the current call. */
  uint64_t message;                    /* its hash; 0: there is none */
  uint64_t place;
  char text[MACHINE_LINE_BYTES];       /* in a conversion: only its calls */
};

/* The Lua functions host.may_print () and host.print (text, count). Upvalue 1
** is the struct lua_machine. may_print returns the count of instructions, and
** print puts it back, since only some members make the line. If may_print
** returns nothing, a line was dropped, or the member wants no lines. */
int machine_may_print (lua_State *L);
int machine_print (lua_State *L);
/* host.log_error (message) is machine_write_error for an error that the machine
** has caught. */
int machine_log_error (lua_State *L);
/* Appends the calls in the user's files that are on the stack to the string
** 'text', and returns a hash of the innermost. Allocates no memory. */
uint64_t machine_append_calls (lua_State *L, char *text, size_t capacity);
/* Called by the message handler, with the error at stack index 1. Remembers the
** calls that led to it. Allocates no memory. */
void machine_note_error (lua_State *L, struct lua_machine *self);
/* Writes the error at stack index 'index' as a line of output, if its traceback
** was noted and its place is new. Allocates no Lua memory. */
void machine_write_error (lua_State *L, struct lua_machine *self, int index);
/* Writes a message with the calls that are on the stack, once for each place.
** Allocates no Lua memory. */
void machine_write_calls (lua_State *L, struct lua_machine *self,
                          const char *message);

#endif
