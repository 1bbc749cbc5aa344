/* SPDX-License-Identifier: MIT
**
** estimate.h - how long commands would wait while a state is copied. */

#ifndef RAFT_BINDINGS_MACHINE_FREEZE_ESTIMATE_H
#define RAFT_BINDINGS_MACHINE_FREEZE_ESTIMATE_H

#include "bindings/machine/state.h"

RAFT_HIDDEN_BEGIN

/* Returns the expected pause of a snapshot without a fork, in microseconds.
** Returns 0 if the state is small or is not copied. */
raft_time machine_estimate_copy (const struct lua_machine *self);
/* Calls 'copy' and returns its status. Later estimates use its duration. */
int machine_measure_copy (struct machine_job *job,
                          int (*copy) (struct machine_job *job));

RAFT_HIDDEN_END

#endif
