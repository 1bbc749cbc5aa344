/* SPDX-License-Identifier: MIT
**
** run.h - a whole simulated run.
**
** A run has three phases: a fault phase with a workload, a phase in which the
** cluster must converge without new faults, and a quiet phase in which the
** leader must keep its leadership and answer all clients. */

#ifndef RAFT_SIM_RUN_H
#define RAFT_SIM_RUN_H

#include "sim/simulation.h"

struct sim_client;

RAFT_HIDDEN_BEGIN

/* Starts the members (unless the option 'starts' is 0), the clients of the
** random workload and the random faults. */
void sim_run_start (struct simulation *sim);
/* Adds a client. Whether it has a session is chosen at random, or read from the
** schedule. Returns NULL when there are too many clients. */
struct sim_client *sim_run_client (struct simulation *sim);
/* Records the settings of the next client in the schedule, for callers that
** choose the settings themselves. For 'home' and 'is_pinned' see struct
** sim_client. */
void sim_run_record_client (struct simulation *sim, bool has_session,
                            raft_id home, bool is_pinned);
/* Ends all faults, waits for convergence and checks the quiet phase. Returns
** false when the run has a violation. */
bool sim_run_settle (struct simulation *sim);
/* Runs all phases. Returns false when the run has a violation. */
bool sim_run (struct simulation *sim);

RAFT_HIDDEN_END

#endif
