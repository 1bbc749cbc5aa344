/* SPDX-License-Identifier: MIT
**
** visible.h - prunes the linearizability search based on what later operations
** can observe. A component is one object that operations act on.
**
** Pruning works only for registers, sets and strings that are appended to. For
** any other object, such as a queue, the functions of this file prune nothing.
**
** A write replaces the state, and so hides the effect of all earlier
** operations. If many concurrent appends precede a write, each order of the
** appends gives a different state, but no read can tell these states apart. All
** states that no later operation can distinguish are replaced by one,
** STATES_MERGED. */

#ifndef RAFT_CHECK_VISIBLE_H
#define RAFT_CHECK_VISIBLE_H

#include "check/configuration.h"

/* For each value that an operation observes in a register, records the event
** after which no operation can observe that value any more. Call this function
** after plan_finish, and before the functions below. Returns RAFT_OK or
** RAFT_ENOMEM. */
int visible_begin (struct configuration *configuration);

/* Replaces the component's state by STATES_MERGED if no remaining operation
** expects that state, or a state that appends or inserts could make from it.
** Returns RAFT_OK or RAFT_ENOMEM. */
int visible_merge_state (struct configuration *configuration,
                         uint32_t component);

/* Returns whether the next read of the component can no longer succeed. This is
** the case if no appends or inserts can turn the current state into the value
** that was read, and that value also cannot come from an operation whose call
** precedes the return of the read. 'waiting' is the operation whose return is
** the next event; that operation must act on 'component'. */
bool visible_read_is_impossible (const struct configuration *configuration,
                                 uint32_t component, uint32_t waiting);

#endif
