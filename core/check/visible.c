/* SPDX-License-Identifier: MIT
**
** visible.c - prunes the linearizability search based on what later operations
** can observe. A component is one object that operations act on, and the events
** are the calls and returns of the history. See visible.h. */

#include "check/visible.h"

#include "base/error.h"
#include "base/panic.h"

/* Maximum number of operations to examine when looking for a write that could
** explain the next read. If there are more, such a write is assumed to
** exist. */
#define LOOK_AHEAD 256

/* ---- states that no later operation can distinguish -------------------- */

/* Returns the number of the event that follows the return event of 'viewer', or
** CHECK_NONE if that operation has no return event. */
static uint32_t until_of (const struct plan_operation *viewer) {
  return viewer->end == CHECK_NONE ? CHECK_NONE : viewer->end + 1;
}

/* Returns the class under which seen_until caches its results for a component.
** The cache is the transition table of states.h, whose keys are a state and a
** class (normally a number shared by equal operations). No operation has the
** class returned here, so the keys cannot collide. */
static uint32_t until_class (const struct plan *plan, uint32_t component) {
  return plan->class_count + component;
}

int visible_begin (struct configuration *configuration) {
  const struct plan *plan = configuration->plan;
  uint32_t i, at;
  for (i = 0; i < plan->component_count; i++) {
    const struct plan_component *one = &plan->components[i];
    uint32_t class = until_class (plan, i);
    for (at = one->kind == CHECK_WRITE ? one->viewers_end : one->viewers;
         at > one->viewers; at--) {
      const struct plan_operation *viewer
        = &plan->operations[plan->lists[at - 1]];
      if (states_find (configuration->states, viewer->what.first, class)
            == STATES_UNKNOWN
          && states_store (configuration->states, viewer->what.first, class,
                           until_of (viewer))
               != RAFT_OK) {
        return RAFT_ENOMEM;
      }
    }
  }
  return RAFT_OK;
}

/* Finds the last operation that might observe 'state', possibly after further
** appends or inserts. Sets *until to the event after that operation's return,
** to CHECK_NONE if the operation never returns, or to 0 if there is no such
** operation. */
static int seen_until (struct configuration *configuration,
                       uint32_t component, uint32_t state, uint32_t *until) {
  const struct plan *plan = configuration->plan;
  const struct plan_component *one = &plan->components[component];
  uint32_t class = until_class (plan, component);
  uint32_t at;
  *until = states_find (configuration->states, state, class);
  if (*until != STATES_UNKNOWN) {
    return RAFT_OK;
  }
  *until = 0;
  /* If the component has no appends or inserts, visible_begin has already
  ** cached every state that an operation observes. This state is not in the
  ** cache, so no operation observes it. */
  if (one->kind == CHECK_WRITE) {
    return RAFT_OK;
  }
  for (at = one->viewers_end; at > one->viewers && *until == 0; at--) {
    const struct plan_operation *viewer
      = &plan->operations[plan->lists[at - 1]];
    if (states_may_become (configuration->states, state, viewer->what.first,
                           one->kind)) {
      *until = until_of (viewer);
    }
  }
  return states_store (configuration->states, state, class, *until);
}

int visible_merge_state (struct configuration *configuration,
                         uint32_t component) {
  uint32_t state = configuration_state (configuration, component);
  uint32_t until;
  if (configuration->plan->components[component].kind == CHECK_STEP
      || state == STATES_MERGED) {
    return RAFT_OK;
  }
  if (seen_until (configuration, component, state, &until) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  if (until <= configuration_event (configuration)) {
    configuration_set_state (configuration, component, STATES_MERGED);
  }
  return RAFT_OK;
}

/* ---- states after which the next read cannot succeed ------------------- */

/* Returns whether the operation writes a state that equals 'seen', or that
** later actions of the given kind (appends or inserts) can turn into 'seen'. */
static bool may_lead_to (const struct configuration *configuration,
                         const struct plan_operation *operation,
                         uint32_t seen, enum check_action kind) {
  uint32_t made;
  switch (operation->what.action) {
    case CHECK_WRITE: made = operation->what.first; break;
    case CHECK_SWAP: made = operation->what.second; break;
    default: return false; /* the action only observes or extends the state */
  }
  return states_may_become (configuration->states, made, seen, kind);
}

/* Returns whether an operation may lead to the state that 'read' observed. The
** candidates are in plan->lists, from index 'at' to before 'end'. A candidate
** counts only if it has not taken effect yet, and its call precedes the return
** of 'read'. If LOOK_AHEAD operations were examined without an answer, the
** result is true. */
static bool one_may_lead (const struct configuration *configuration,
                          uint32_t at, uint32_t end,
                          const struct plan_operation *read) {
  const struct plan *plan = configuration->plan;
  uint32_t event = configuration_event (configuration);
  uint32_t last = end - at > LOOK_AHEAD ? at + LOOK_AHEAD : end;
  for (; at < last; at++) {
    uint32_t number = plan->lists[at];
    const struct plan_operation *one = &plan->operations[number];
    if (one->call > read->end) {
      return false;
    }
    if (one->end >= event
        && !(one->call < event
             && configuration_has (configuration, number))
        && may_lead_to (configuration, one, read->what.first,
                        plan->components[one->what.component].kind)) {
      return true;
    }
  }
  return last < end;
}

/* Of the component's reads that have not taken effect, finds the read that
** returns first. The search starts at index 'at' of plan->lists. The result is
** NULL if there is no such read. */
static const struct plan_operation *next_read (
  const struct configuration *configuration, uint32_t component,
  uint32_t at) {
  const struct plan *plan = configuration->plan;
  uint32_t event = configuration_event (configuration);
  for (; at < plan->components[component].reads_end; at++) {
    uint32_t number = plan->lists[at];
    if (plan->operations[number].call > event
        || !configuration_has (configuration, number)) {
      return &plan->operations[number];
    }
  }
  return NULL;
}

bool visible_read_is_impossible (const struct configuration *configuration,
                                 uint32_t component, uint32_t waiting) {
  const struct plan *plan = configuration->plan;
  const struct plan_component *one = &plan->components[component];
  uint32_t state = configuration_state (configuration, component);
  const struct plan_operation *read;
  raft_assert (plan->operations[waiting].what.component == component);
  if (one->kind == CHECK_STEP) {
    return false;
  }
  read = next_read (configuration, component,
                    plan->operations[waiting].reads);
  return read != NULL
         && !states_may_become (configuration->states, state,
                                read->what.first, one->kind)
         && !one_may_lead (configuration, plan->operations[waiting].oldest,
                           one->closed_end, read)
         && !one_may_lead (configuration, one->open, one->open_end, read);
}
