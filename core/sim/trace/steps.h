/* SPDX-License-Identifier: MIT
**
** steps.h - what each step of a run changed, for the pictures of
** harness/report/frames.lua. A step is one event or one action.
**
** Trace records are part of the trace hash, so they cannot gain fields. The
** descriptions here add what a picture needs: timers, logs, and the contents of
** messages. They only read the run, and cost nothing unless they are kept.
**
** A description is a JSON object with the 'step' and its 'time', the numbers of
** its 'first' and 'last' trace record, and a list of 'items'. The field 'is' of
** an item names its kind; steps.c has a function for each kind. A step without
** records and items is left out. If 'is_full' is set, the items describe all
** members and cuts, not only those that have changed. */

#ifndef RAFT_SIM_TRACE_STEPS_H
#define RAFT_SIM_TRACE_STEPS_H

#include "sim/client/client.h"
#include "sim/simulation.h"

/* Keeps the descriptions of the latest 'capacity' steps from now on. */
void sim_steps_keep (struct simulation *sim, size_t capacity);
void sim_steps_free (struct sim_steps *steps); /* NULL is ignored */

/* The following functions require that steps are kept (sim->steps). */

/* Completes the description of the current step. */
void sim_steps_close (struct simulation *sim);
/* Returns the oldest description, or NULL. sim_steps_pop removes it. */
const char *sim_steps_first (const struct sim_steps *steps);
void sim_steps_pop (struct sim_steps *steps);

/* Each of these adds an item to the current step. */
void sim_steps_add (struct sim_steps *steps, const char *json);
void sim_steps_action (struct simulation *sim, const struct sim_action *action);
/* for the message that sim->net is sending */
void sim_steps_message (struct simulation *sim);
void sim_steps_due (struct simulation *sim, const struct sim_event *message);
void sim_steps_call (struct simulation *sim, const struct sim_client *client,
                     const struct sim_operation *operation,
                     struct wire_view bytes);
void sim_steps_answer (struct simulation *sim,
                       const struct sim_operation *operation);

/* Must be called before each step changes anything, but after the clock has
** reached the step's time. */
void sim_steps_begin (struct simulation *sim);
static inline void sim_step_begins (struct simulation *sim) {
  sim->step_count++;
  if (sim->steps != NULL) {
    sim_steps_begin (sim);
  }
}

#endif
