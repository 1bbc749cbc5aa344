/* SPDX-License-Identifier: MIT
**
** methods.h - the methods that the instance of a Lua machine may define.
**
** The machine's module provides new(), which makes the instance. Only apply()
** is required. docs/reference/machines.md describes the methods for users, and
** a spec compares its table with this list. */

#ifndef RAFT_BINDINGS_MACHINE_CALL_METHODS_H
#define RAFT_BINDINGS_MACHINE_CALL_METHODS_H

#include "bindings/machine/internal.h"

/* X(symbol, name, is_reserved), with the requests (port/machine.h) that call
** the method. raft/machine.lua refuses an instance that has anything but a
** function under a reserved name. A new method cannot be reserved, because
** existing machines may keep data under its name. */
#define MACHINE_METHODS(X)                                                     \
  X(APPLY, "apply", true)          /* APPLY */                                 \
  X(QUERY, "query", true)          /* QUERY */                                 \
  X(ON_TICK, "on_tick", false)     /* APPLY, with semantics 3 */               \
  X(NEXT_TICK, "next_tick", false) /* APPLY, with semantics 3 */               \
  X(SNAPSHOT, "snapshot", true)    /* SNAPSHOT, PREPARE, DIGEST */             \
  X(RESTORE, "restore", true)      /* RESTORED; PREPARE without migrate() */   \
  X(MIGRATE, "migrate", false)     /* PREPARE */                               \
  X(DIGEST, "digest", true)        /* DIGEST, SNAPSHOT, PREPARE */             \
  X(OPENED, "opened", true)        /* OPEN, PREPARE */                         \
  X(CLOSE, "close", false)         /* CLOSE; when an instance is replaced */

enum machine_method {
#define X(symbol, name, is_reserved) METHOD_##symbol,
  MACHINE_METHODS (X)
#undef X
};

static inline const char *machine_method_name (enum machine_method method) {
#define X(symbol, name, is_reserved) name,
  static const char *const names[] = { MACHINE_METHODS (X) };
#undef X
  return names[method];
}

/* Pushes a method of the machine and then the instance, as its 'self' argument.
** Returns false, and pushes nothing, if there is no such method. */
bool machine_push_method (lua_State *L, enum machine_method method);
/* Pushes the method snapshot or restore of an instance, or nil. If luaraft
** supplies both, no field or metatable that a command sets can hide them. */
void machine_push_saving (lua_State *L, int instance,
                          enum machine_method method);
/* Calls the iterator that snapshot() returned, which is at the absolute stack
** index 'at', until it yields a non-empty string. Pushes and returns that
** string, with its length in *size. Returns NULL at the snapshot's end. */
const char *machine_push_piece (lua_State *L, struct lua_machine *self, int at,
                                size_t *size);
/* Seeds the machine's random number generator from this entry. */
void machine_seed_random (struct lua_machine *self,
                          const struct machine_entry *entry);
/* Pushes the table that apply() receives as its argument 'entry', and seeds the
** machine's random number generator from the entry. */
void machine_push_entry (lua_State *L, struct lua_machine *self,
                         const struct machine_entry *entry);
/* Gives such a table, on top of the stack, the index and time of an entry. */
void machine_renew_entry (lua_State *L, struct lua_machine *self,
                          const struct machine_entry *entry);

/* Calls close(), if the instance has it. */
void machine_body_close (lua_State *L, struct machine_job *job);
/* Replaces the machine's instance with the result of new(). */
void machine_body_new (lua_State *L, struct machine_job *job);

#endif
