/* SPDX-License-Identifier: MIT
**
** tracer.h - traces all threads of a supervised program. */

#ifndef RAFT_BINDINGS_SUPERVISOR_TRACER_H
#define RAFT_BINDINGS_SUPERVISOR_TRACER_H

#include "base/types.h"
#include "bindings/compat.h"

/* Traces a child, and all threads and processes that it starts, if that is of
** use. Returns whether it does. */
bool tracer_seize (int program, bool with_clock);

/* Lets a thread continue from a stop that waitpid has reported as 'status'.
** Returns false if it has run a new program whose vDSO cannot be hidden. */
bool tracer_continue (int thread, int status, bool with_clock);

/* Adds interrupt to the table on top of the stack. */
void tracer_open (lua_State *L);

#endif
