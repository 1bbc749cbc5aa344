/* SPDX-License-Identifier: MIT
**
** slots.h - the values that stay on the Lua stack of an open machine.
**
** Each protected call needs the instance, the message handler and a few more
** values, and looking them up outside that call could raise an error. So they
** stay at fixed indexes of the stack, called "slots". */

#ifndef RAFT_BINDINGS_MACHINE_COMMON_SLOTS_H
#define RAFT_BINDINGS_MACHINE_COMMON_SLOTS_H

#include "bindings/machine/internal.h"

/* Fixed indexes on the Lua stack of an open machine. machine_protected_call
** passes all these values as arguments, so the called function finds them at
** the same indexes. */
enum machine_slot {
  MACHINE_SLOT_HANDLER = 1, /* the message handler of protected calls */
  MACHINE_SLOT_RUN,         /* the entry point of every protected call */
  MACHINE_SLOT_RANDOM,      /* the function entry.random */
  MACHINE_SLOT_INSTANCE,    /* the result of new() */
  MACHINE_SLOT_TEXT,        /* the tostring function that the machine sees */
  MACHINE_SLOT_BEGIN,       /* resets the sandbox before each command, or nil */
  /* function that removes forbidden metatable fields, or nil */
  MACHINE_SLOT_CHECK,
  MACHINE_SLOT_METATABLES,  /* the set of the machine's metatables, or nil */
  MACHINE_SLOT_NEW,         /* makes a new instance */
  /* the function that the last snapshot() returned, or nil */
  MACHINE_SLOT_IMAGE,
  MACHINE_SLOT_ERROR,       /* the last error */
  MACHINE_SLOT_COUNT = MACHINE_SLOT_ERROR
};

/* Pops a value and stores it in a registry table under 'slot' (enum
** machine_slot). A protected call uses this to hand a value to its caller,
** because a protected call cannot change the caller's stack. */
void machine_set_slot (lua_State *L, int slot);
/* Pushes the registry table that machine_set_slot writes to, or nil if 'L' does
** not belong to a machine. */
void machine_push_slots (lua_State *L);
/* Moves the value that machine_set_slot stored in the Lua registry to the stack
** index 'slot'. Later calls through machine_protected_call receive the value
** that is at this index. */
void machine_fetch_slot (struct lua_machine *self, int slot);

#endif
