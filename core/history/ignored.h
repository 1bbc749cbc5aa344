/* SPDX-License-Identifier: MIT
**
** ignored.h - what is known about the fields that the reader ignores.
**
** An event may have any fields besides the known ones, such as "node". But one
** of them may be the value or the key under another name, and a verdict that
** ignores it would be wrong. This module records where each ignored field
** occurs; checker/history/ignored_fields.lua draws the conclusions. */

#ifndef RAFT_HISTORY_IGNORED_H
#define RAFT_HISTORY_IGNORED_H

#include "base/pool.h"

#define IGNORED_MAX 32 /* distinct names; further ones are not recorded */

/* The ignored fields of one event that are neither nil nor a boolean. */
struct ignored_set {
  uint32_t fields;            /* bit i: the name with the number i */
  uint64_t sums[IGNORED_MAX]; /* integers, or checksums of other values */
};

/* The facts about an event that matter for its ignored fields. */
struct ignored_event {
  uint32_t line;
  bool is_call;
  bool is_read;     /* of an operation that takes no value, but returns one */
  bool needs_value; /* the call of a write, or the successful end of a read */
  bool names_value; /* it has the field "value", if only with nil */
  bool has_value;
  bool has_key;
};

/* Lines are those of the first such event; 0: there is none. */
struct ignored_field {
  uint32_t unnamed_line; /* needs a value, and has no field "value" */
  uint32_t nil_line;     /* a read that returns nil */
  uint32_t keyless_line; /* a call without a key */
  uint64_t keyless_sum;
  bool varies;           /* among the calls without a key */
  bool is_beside_value;  /* occurs in an event that has a value */
  bool is_in_read_call;
};

struct ignored {
  struct raft_pool names;
  struct ignored_field fields[IGNORED_MAX]; /* by the number of the name */
  bool has_output;                          /* a read has returned a value */
};

/* Sets *number to the number of a field's name, or to IGNORED_MAX if there are
** too many names. Errors: as raft_pool_add. */
int ignored_name (struct ignored *ignored, const void *name, size_t size,
                  uint32_t *number);

/* Records an event and its ignored fields. */
void ignored_note (struct ignored *ignored, const struct ignored_event *event,
                   const struct ignored_set *set);

#endif
