/* SPDX-License-Identifier: MIT
**
** state.h - checks that members have equal states after equal commands. */

#ifndef RAFT_SIM_CHECK_STATE_H
#define RAFT_SIM_CHECK_STATE_H

#include "port/machine.h"
#include "sim/simulation.h"

struct check_states;

RAFT_HIDDEN_BEGIN

/* Accepts NULL. */
void sim_check_states_free (struct check_states *states);

/* Has the member's machine perform a request, and checks results and states. */
void sim_check_perform (struct simulation *sim, struct sim_member *member,
                        struct machine_request *request);
/* To be called after the member's machine has restored a snapshot. */
void sim_check_restored_state (struct simulation *sim,
                               struct sim_member *member);
/* Compares the states that the running members have now. */
void sim_check_final_states (struct simulation *sim);

RAFT_HIDDEN_END

#endif
