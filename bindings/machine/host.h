/* SPDX-License-Identifier: MIT
**
** host.h - the table 'host', through which the sandbox's Lua code calls C. It
** has the random numbers of an entry, and the handling of errors that halt the
** machine. host.c describes these functions. */

#ifndef RAFT_BINDINGS_MACHINE_HOST_H
#define RAFT_BINDINGS_MACHINE_HOST_H

#include "bindings/machine/internal.h"

/* Pushes the table 'host', which gives the sandbox's Lua code access to the C
** functions of host.c. */
void machine_host_push (lua_State *L, struct lua_machine *self);
/* The Lua function hash (text) -> XXH3-64 as 16 hexadecimal digits. */
int machine_hash_text (lua_State *L);
/* Replaces the globals error and assert. Call it once, in a new Lua state. */
void machine_host_open (lua_State *L, struct lua_machine *self);

#endif
