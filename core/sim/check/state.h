/* SPDX-License-Identifier: MIT
**
** state.h - checks that members have equal states after equal commands. */

#ifndef RAFT_SIM_CHECK_STATE_H
#define RAFT_SIM_CHECK_STATE_H

#include "port/machine.h"
#include "sim/simulation.h"

struct check_states;

/* Accepts NULL. */
void sim_check_states_free (struct check_states *states);

/* Makes the member's machine perform 'request', and checks that the results and
** the state equal those of other members at the same index. */
void sim_check_perform (struct simulation *sim, struct sim_member *member,
                        struct machine_request *request);
/* To be called after the member's machine has restored a snapshot. */
void sim_check_restored_state (struct simulation *sim,
                               struct sim_member *member);
/* At the end of a run, checks that the running members have equal states if
** they have applied the same commands. */
void sim_check_final_states (struct simulation *sim);

#endif
