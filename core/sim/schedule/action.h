/* SPDX-License-Identifier: MIT
**
** action.h - actions on a simulation from outside: faults, and requests of
** operators and clients.
**
** The random fault generator (nemesis), scenarios and replayed schedules all
** act through sim_act or sim_client_invoke. So every action is recorded and can
** be replayed. */

#ifndef RAFT_SIM_SCHEDULE_ACTION_H
#define RAFT_SIM_SCHEDULE_ACTION_H

#include "sim/schedule/schedule.h"
#include "sim/simulation.h"

/* Performs an action and records it with the current time; action->time and
** action->after are ignored. The action may call into members, whose assertions
** may fail, so call this only from an event handler or inside sim_guarded. For
** SIM_ACTION_INVOKE and SIM_ACTION_SETTLE, call sim_client_invoke and
** sim_run_settle instead. */
void sim_act (struct simulation *sim, const struct sim_action *action);
/* Performs an action that needs nothing but the id of a member. */
void sim_act_on (struct simulation *sim, enum sim_action_kind kind,
                 raft_id member);
/* Flips a bit in, truncates or removes a random file of a member. */
void sim_act_rot (struct simulation *sim, raft_id member);
/* Records an action that the caller performs itself. */
void sim_act_record (struct simulation *sim,
                     const struct sim_action *action);

/* ---- replay ------------------------------------------------------------ */

/* Returns the next action of the replayed schedule if that action is due before
** the next event, and otherwise NULL. */
const struct sim_action *sim_replay_due (const struct simulation *sim);
/* Performs the next action of the replayed schedule. Do not call this inside
** sim_guarded, which the function calls itself. */
void sim_replay_step (struct simulation *sim);

#endif
