/* SPDX-License-Identifier: MIT
**
** plan.h - a history prepared for the search.
**
** The plan contains everything that can be computed before the search, which
** does not depend on states.
**
** An operation that is under way has a place: the number of its bit in a
** configuration. Operations that return use 'places', which are reused after
** the return. The others use 'open_places'.
**
** Of several equal operations under way, only the one that returns first has
** to be tried: in any order that begins with another one, the two can be
** exchanged. 'previous_equal' links equal operations in the order of their
** returns. */

#ifndef RAFT_CHECK_PLAN_H
#define RAFT_CHECK_PLAN_H

#include "check/check.h"

struct plan_operation {
  struct check_operation what;
  uint32_t call;   /* index of the call event */
  uint32_t end;    /* index of its return; CHECK_NONE: it never returns */
  uint32_t place;  /* its bit while it is under way */
  uint32_t class;  /* equal operations have equal classes */
  /* the equal operation that returns before this one */
  uint32_t previous_equal;
  /* Positions at the time when this operation returns: */
  /* first operation in the component's list 'closed' that has not returned */
  uint32_t oldest;
  /* first operation in the component's list 'reads' that has not returned */
  uint32_t reads;
};

/* The operations of one component in several lists, each a range of
** plan.lists. */
struct plan_component {
  /* operations that return, in order of their calls */
  uint32_t closed, closed_end;
  /* operations that never return, in order of their calls */
  uint32_t open, open_end;
  /* operations with action CHECK_READ, in order of their returns */
  uint32_t reads, reads_end;
  /* operations that compare the state with 'first': CHECK_READ, CHECK_DIFFERS
  ** and CHECK_SWAP. In order of their returns; last those that never return */
  uint32_t viewers, viewers_end;
  /* CHECK_WRITE: the component has only viewers and writes. CHECK_APPEND or
  ** CHECK_INSERT: it has that action too. CHECK_STEP: it has other actions */
  enum check_action kind;
  /* CHECK_INSERT or CHECK_ADD: all changes use this action, so their order
  ** does not matter. Otherwise CHECK_STEP */
  enum check_action change;
};

struct plan {
  struct raft_memory *memory;
  struct plan_operation *operations;
  size_t count, capacity;
  uint32_t *events; /* number of the operation * 2, plus 1 for its return */
  size_t event_count, event_capacity;
  struct plan_component *components;
  uint32_t component_count;
  uint32_t *lists; /* contains the lists of all components */
  size_t list_size;
  uint32_t places, open_places;
  uint32_t class_count; /* all classes are below this number */
};

RAFT_HIDDEN_BEGIN

void plan_init (struct plan *plan, struct raft_memory *memory);
void plan_free (struct plan *plan);

/* The same as check_add, check_call and check_return. */
int plan_add (struct plan *plan, const struct check_operation *operation);
int plan_call (struct plan *plan, uint32_t operation);
int plan_return (struct plan *plan, uint32_t operation);
/* To be called after the last event. Returns RAFT_OK or RAFT_ENOMEM. */
int plan_finish (struct plan *plan);

static inline bool plan_is_observation (enum check_action action) {
  return action <= CHECK_OBSERVE;
}

RAFT_HIDDEN_END

#endif
