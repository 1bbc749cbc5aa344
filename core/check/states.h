/* SPDX-License-Identifier: MIT
**
** states.h - the states that objects, such as registers, have during the
** linearizability search, and the transitions between these states.
**
** Each state is stored once and identified by a number, so two states are equal
** if and only if their numbers are. Operations are numbered too: those with the
** same action (enum check_action), object and arguments share one number,
** called their class. A transition maps a state and a class to the next
** state. */

#ifndef RAFT_CHECK_STATES_H
#define RAFT_CHECK_STATES_H

#include "base/pool.h"
#include "check/check.h"

/* the transition has not been computed */
#define STATES_UNKNOWN (CHECK_NONE - 1)
/* Stands for all states that no later operation can tell apart (visible.h). */
#define STATES_MERGED (CHECK_NONE - 2)

/* A slot of the hash table 'steps'. */
struct state_step {
  /* The key: (state << 32) | class, where 'class' is a number that equal
  ** operations share. UINT64_MAX marks an empty slot. */
  uint64_t from;
  uint32_t next;
};

struct states {
  struct raft_memory *memory;
  struct raft_pool pool; /* the states, as strings of bytes */
  struct state_step *steps;
  size_t step_count;
  size_t step_places;
};

void states_init (struct states *states, struct raft_memory *memory);

/* Interns a state, and sets *number to the number that identifies it. Returns
** RAFT_OK or RAFT_ENOMEM. */
int states_number (struct states *states, const void *data, size_t size,
                   uint32_t *number);

/* Returns the stored next state for 'state' and 'class' (a number shared by
** equal operations), or STATES_UNKNOWN if none is stored. */
uint32_t states_find (const struct states *states, uint32_t state,
                      uint32_t class);
/* Stores a transition. Returns RAFT_OK or RAFT_ENOMEM. */
int states_store (struct states *states, uint32_t state, uint32_t class,
                  uint32_t next);

/* Computes the transition from 'state' by an operation of class 'class'. *next
** is a state, CHECK_NONE when the operation is impossible, or STATES_UNKNOWN
** when the caller of check_run must compute it with its own model (check.h).
** Returns RAFT_OK or RAFT_ENOMEM. */
int states_step (struct states *states,
                 const struct check_operation *operation, uint32_t class,
                 uint32_t state, uint32_t *next);

/* Returns whether 'state' equals 'later', or can be turned into 'later' by
** actions of the given kind. For CHECK_APPEND, 'later' must begin with 'state'.
** For CHECK_INSERT, 'later' must contain all elements of 'state'. For
** CHECK_WRITE, the two states must be equal. */
bool states_may_become (const struct states *states, uint32_t state,
                        uint32_t later, enum check_action kind);

#endif
