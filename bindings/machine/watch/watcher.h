/* SPDX-License-Identifier: MIT
**
** watcher.h - runs member/watcher/checks.lua in the Lua state of a machine
** that lint or the simulator has opened. Real members have no watcher.
**
** The "watcher" looks for mistakes that raise no error, such as a broken
** invariant or a list with a hole. A machine that has one is "watched".
**
** The watcher runs between the calls of the machine, in protected calls of its
** own. There, neither its instructions nor its memory count against the
** machine's limits, and it cannot halt the machine. A few checks also run
** during a call: from the debug hook (call/holes.h), and around a rollback
** (atomic/transaction.c). */

#ifndef RAFT_BINDINGS_MACHINE_WATCH_WATCHER_H
#define RAFT_BINDINGS_MACHINE_WATCH_WATCHER_H

#include "bindings/compat.h"
#include "port/machine.h"

struct lua_machine;

/* Performs an APPLY or QUERY with at least one entry, for a machine whose
** options have notes. */
void machine_watch_perform (struct lua_machine *self,
                            struct machine_request *request);
/* Tells the watcher that restore() or migrate() has made the state. 'cause' is
** "restore" or "upgrade". */
void machine_watch_replaced (struct lua_machine *self, const char *cause);
/* Called by the message handler; see machine_origins_add for the arguments. */
void machine_watch_error (lua_State *L, struct lua_machine *self, int error);

#endif
