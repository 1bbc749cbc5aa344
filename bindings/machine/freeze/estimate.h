/* SPDX-License-Identifier: MIT
**
** estimate.h - predicts how long commands would wait while a machine's state is
** copied for a snapshot. */

#ifndef RAFT_BINDINGS_MACHINE_FREEZE_ESTIMATE_H
#define RAFT_BINDINGS_MACHINE_FREEZE_ESTIMATE_H

#include "bindings/machine/state.h"

RAFT_HIDDEN_BEGIN

/* Returns the expected pause of a snapshot without a fork, in microseconds.
** Returns 0 if the state is small, or needs no copy because snapshot() returns
** an iterator or the machine is raft.kv with its keys in a compact map. */
raft_time machine_estimate_copy (const struct lua_machine *self);
/* Calls 'copy', the function that copies the state, and returns its status. The
** time that it takes becomes the basis of later estimates. */
int machine_measure_copy (struct machine_job *job,
                          int (*copy) (struct machine_job *job));

RAFT_HIDDEN_END

#endif
