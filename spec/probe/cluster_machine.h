/* SPDX-License-Identifier: MIT
**
** cluster_machine.h - the state machine of the test cluster: it counts
** commands.
**
** The result of a command is the number of commands applied so far. A command
** that is a string with one of these prefixes has a special result:
**   "fail…"   an error with the command as its message; so is "refused(…"
**   "who…"    the name of the client that sent the command
**   "big…"    a string of 1,000 bytes for each byte of the command
** The answer to a query is the count; "fail…" is an error here too. */

#ifndef RAFT_SPEC_PROBE_CLUSTER_MACHINE_H
#define RAFT_SPEC_PROBE_CLUSTER_MACHINE_H

#include "bindings/compat.h"
#include "spec/probe/cluster.h"

void cluster_machine_perform (struct cluster_member *member,
                              struct machine_request *request);
void cluster_machine_clear (struct cluster_member *member);

/* Pushes the status of a member; nothing for a member that is down. */
int cluster_status_push (lua_State *L, const struct cluster_member *member);
/* Adds the cluster's methods that configure a member's machine to the table on
** top of the stack. */
void cluster_machine_add_methods (lua_State *L);
/* Likewise for the methods of cluster_damage.c and cluster_options.c. */
void cluster_damage_add_methods (lua_State *L);
void cluster_options_add_methods (lua_State *L);
/* Pops a table of limits, or nil, and sets those limits. */
void cluster_set_limits (lua_State *L, struct cluster *cluster);
/* Returns the member whose id is the Lua argument 'index', in the cluster that
** is argument 1. Raises an error if there is none. Defined in replica.c. */
struct cluster_member *cluster_member_at (lua_State *L, int index);
/* Returns the cluster at stack index 1. */
struct cluster *cluster_at (lua_State *L);

#endif
