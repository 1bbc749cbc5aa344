/* SPDX-License-Identifier: MIT
**
** steps.c - the methods of a simulation with which a run is shown and changed
** step by step (sim/trace/steps.h). */

#include "bindings/sim/sim.h"

#include "sim/trace/steps.h"

#define CAPACITY_MAX 10000000

static void keep (struct simulation *sim, void *argument) {
  sim_steps_keep (sim, *(const size_t *)argument);
}

/* keep_steps (capacity) keeps the descriptions of that many steps from now
** on. */
static int method_keep_steps (lua_State *L) {
  struct simulation *sim = binding_simulation (L);
  size_t capacity
    = (size_t)action_read_number (L, 2, "keep_steps", CAPACITY_MAX);
  if (!simulation_has_ended (sim)) {
    sim_guarded (sim, keep, &capacity);
  }
  return 0;
}

static void close_step (struct simulation *sim, void *argument) {
  (void)argument;
  sim_steps_close (sim);
}

/* take_steps () -> the descriptions since the last call, as a list of JSON
** texts; nil if they are not kept */
static int method_take_steps (lua_State *L) {
  struct simulation *sim = binding_simulation (L);
  const char *text;
  if (sim->steps == NULL) {
    lua_pushnil (L);
    return 1;
  }
  sim_guarded (sim, close_step, NULL);
  lua_newtable (L);
  for (int i = 1; (text = sim_steps_first (sim->steps)) != NULL; i++) {
    lua_pushstring (L, text);
    lua_rawseti (L, -2, i);
    sim_steps_pop (sim->steps);
  }
  return 1;
}

static void add (struct simulation *sim, void *argument) {
  sim_steps_add (sim->steps, *(const char **)argument);
}

/* add_to_step (json) adds an item to the description of the current step. */
static int method_add_to_step (lua_State *L) {
  struct simulation *sim = binding_simulation (L);
  const char *json = luaL_checkstring (L, 2);
  if (sim->steps != NULL) {
    sim_guarded (sim, add, &json);
  }
  return 0;
}

/* counts () -> how many steps the run has taken, and how many clients it has */
static int method_counts (lua_State *L) {
  struct simulation *sim = binding_simulation (L);
  lua_pushinteger (L, (lua_Integer)sim->step_count);
  lua_pushinteger (L, (lua_Integer)sim->client_count);
  return 2;
}

/* forget_schedule () discards the rest of the schedule that is being replayed.
** The run then takes its default course: nothing is lost or late. */
static int method_forget_schedule (lua_State *L) {
  struct simulation *sim = binding_simulation (L);
  struct sim_schedule *empty = sim_schedule_new ();
  if (empty == NULL) {
    return luaL_error (L, "out of memory");
  }
  sim_schedule_free (sim->options.replay);
  sim->options.replay = empty;
  sim->replayed = 0;
  return 0;
}

void binding_sim_open_steps (lua_State *L) {
  static const luaL_Reg methods[] = {
    { "add_to_step", method_add_to_step },
    { "counts", method_counts },
    { "forget_schedule", method_forget_schedule },
    { "keep_steps", method_keep_steps },
    { "take_steps", method_take_steps },
    { NULL, NULL },
  };
  luaL_setfuncs (L, methods, 0);
}
