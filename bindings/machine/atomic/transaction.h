/* SPDX-License-Identifier: MIT
**
** transaction.h - runs the code of an atomic machine so that it can be rolled
** back.
**
** A command that fails half way must not leave half of its writes in the state.
** So it runs in a "transaction": the undo log (call/undo_log.h) collects the
** old values, and a failure plays that log backwards. A query is always rolled
** back, because only one member runs it.
**
** For a plain machine, a transaction is a whole method. A service makes one of
** each handler itself (lua/raft/service/attempts.lua). A transaction inside
** another one shares its steps. For a machine that is not atomic, these
** functions do nothing. */

#ifndef RAFT_BINDINGS_MACHINE_ATOMIC_TRANSACTION_H
#define RAFT_BINDINGS_MACHINE_ATOMIC_TRANSACTION_H

#include "base/types.h"
#include "bindings/compat.h"
#include "bindings/machine/atomic/savable.h"

struct lua_machine;
struct machine_job;

enum transaction_method {
  TRANSACTION_APPLY,
  TRANSACTION_QUERY,
  TRANSACTION_TICK,
  TRANSACTION_METHOD_COUNT
};

struct machine_transactions {
  uint64_t limit; /* of steps; 0: the machine is not atomic */
  bool is_whole[TRANSACTION_METHOD_COUNT]; /* the method is one transaction */
  /* See sandbox/length.h. Unlike the machine's 'semantics', this is already set
  ** while the files load. */
  bool has_steady_length;
  /* The running call is no query, but only some members make it. So the sandbox
  ** must do nothing in it that a rollback would leave. */
  bool is_passing;
  /* Valid while two transactions are open. If the inner one is a service's
  ** query, and no Lua code or watcher will read its result, this is the
  ** function that has called the handler. Otherwise it is NULL. */
  lua_CFunction answerer;
  /* The table that the entry's handler has answered, if its encoding ends the
  ** bytes of the request and begins at the job's offset. Otherwise NULL. */
  const void *encoded_answer;
  struct machine_savable savable;
};

/* Adds this file's Lua functions to the table on top of the stack. The table
** 'host' is at index 1. */
void machine_transaction_add_functions (lua_State *L, struct lua_machine *self);

void machine_transaction_begin (struct lua_machine *self,
                                enum transaction_method method);
/* Ends the transaction of a method that has returned. Raises an error instead
** if the method has exceeded a limit, or left a state that cannot be saved. */
void machine_transaction_finish (lua_State *L, struct lua_machine *self,
                                 bool keeps);
/* Undoes a method after its protected call has failed. */
void machine_transaction_abort (struct machine_job *job);

/* Members call digest() at different times, so from semantics 9 on it is a
** transaction that is always undone. It has no limit, since it reads the whole
** state. Call the first function right before digest(), and the second after
** the protected call that has also hashed the result, which may be made of its
** writes. */
void machine_transaction_begin_digest (lua_State *L, struct lua_machine *self);
void machine_transaction_end_digest (struct lua_machine *self,
                                     bool has_returned);

#endif
