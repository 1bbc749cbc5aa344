/* SPDX-License-Identifier: MIT
**
** parts.h - a history divided into parts that do not affect each other.
**
** Each key of a history is a part. The parts are checked one after the other,
** so that only one search needs memory at a time. Operations are added with the
** actions that a model gives them, and with their numbers in the history, in
** rising order. Parts, and the operations of a part, count from 0. */

#ifndef RAFT_CHECK_PARTS_H
#define RAFT_CHECK_PARTS_H

#include "base/pool.h"
#include "check/check.h"

struct parts_operation {
  uint32_t number; /* number in the history */
  uint32_t part;
  uint32_t position; /* position in the part */
  uint32_t first;    /* as in struct check_operation */
  uint32_t second;
  enum check_action action;
};

/* Where the operations and events of a part are in their arrays. */
struct parts_range {
  uint32_t members;
  uint32_t member_count;
  uint32_t events;
  uint32_t event_count;
};

struct check_parts {
  struct raft_memory *memory;
  struct raft_pool keys;   /* the number of a key is that of its part */
  struct raft_pool values; /* the values of 'first' and 'second' */
  struct parts_operation *operations;
  size_t count;
  size_t capacity;
  uint32_t *indexes; /* in 'operations', by number in the history */
  size_t index_count;
  size_t index_capacity;
  /* index * 2, plus 1 for a return, in the order of the history. After
  ** parts_finish: position * 2, plus 1 for a return, part by part. */
  uint32_t *events;
  size_t event_count;
  size_t event_capacity;
  uint32_t *members; /* indexes in 'operations', part by part */
  struct parts_range *ranges;
  size_t range_count;
  bool is_united;
};

RAFT_HIDDEN_BEGIN

/* 'memory' must be an arena, which frees everything at once. */
void parts_init (struct check_parts *parts, struct raft_memory *memory);

/* Adds an operation to the part with this key. Its 'first' and 'second' are
** numbers in parts->values, or for CHECK_OBSERVE and CHECK_STEP the caller's
** own; 'part' and 'position' are set here. Errors: RAFT_ENOMEM. */
int parts_add (struct check_parts *parts, const void *key, size_t key_size,
               const struct parts_operation *operation);

/* Adds the next event of the history. Operations that were not added are
** ignored. Errors: RAFT_ENOMEM. */
int parts_add_event (struct check_parts *parts, uint32_t number,
                     bool is_return);

/* To be called after the last event. 'unite' merges all parts into one, in
** which each key is a component. Errors: RAFT_ENOMEM. */
int parts_finish (struct check_parts *parts, bool unite);

/* Adds the operations and events of a part to a search.
** Errors: RAFT_ENOMEM. */
int parts_fill (const struct check_parts *parts, uint32_t part,
                struct check *check);

/* The operation at a position of a part. */
const struct parts_operation *parts_get (const struct check_parts *parts,
                                         uint32_t part, uint32_t position);

RAFT_HIDDEN_END

#endif
