/* SPDX-License-Identifier: MIT
**
** run.h - a whole simulated run.
**
** A run has three phases: a fault phase with a workload, a phase in which the
** cluster must converge without new faults, and a quiet phase in which the
** leader must keep its leadership and answer all clients. The first failed
** check, called a violation, ends the run. */

#ifndef RAFT_SIM_RUN_H
#define RAFT_SIM_RUN_H

#include "sim/simulation.h"

struct sim_client;

/* Starts the members (unless the option 'starts' is 0), the clients of the
** random workload and the random faults. */
void sim_run_start (struct simulation *sim);
/* Adds a client. Whether it has a session is chosen at random or, in a replay,
** read from the schedule. Returns NULL when there are too many clients. */
struct sim_client *sim_run_client (struct simulation *sim);
/* Records the settings of the next client in the schedule, so that a replay
** creates an equal client. Call this before creating a client without
** sim_run_client. 'home' is the member that the client contacts first (0: any);
** if 'is_pinned', the client connects to no other member. */
void sim_run_record_client (struct simulation *sim, bool has_session,
                            raft_id home, bool is_pinned);
/* Runs the last two phases: ends all faults, waits for convergence and checks
** the quiet phase. Returns false when the run has a violation. */
bool sim_run_settle (struct simulation *sim);
/* Runs all phases. Returns false when the run has a violation. */
bool sim_run (struct simulation *sim);

#endif
