/* SPDX-License-Identifier: MIT
**
** plan.h - works out what a write to a collection will change.
**
** Planning changes nothing and takes no steps. Its result does not depend on
** the order of Lua's next. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_PLAN_H
#define RAFT_BINDINGS_MACHINE_RECORDS_PLAN_H

#include "bindings/machine/records/index.h"

#define PLAN_INDEXES 32 /* more are left to the library's Lua code */

struct lua_machine;

/* The stack of a write: its arguments, then the fields of the collection. */
enum records_stack {
  PLAN_COLLECTION = 1, PLAN_ROW, PLAN_FIELDS, PLAN_COUNTER,
  PLAN_ROWS, PLAN_ENTRIES, PLAN_KEY, PLAN_INDEX_TABLE
};

/* Each view is a string on the stack. */
struct records_plan {
  struct wire_view row;
  struct wire_view value; /* empty for a delete */
  int bytes, pairs;       /* by which the two maps grow */
  int64_t last_id;        /* 0 unless it grows */
  uint64_t steps;         /* for the planning */
  int count;              /* of the changes, which are sorted */
  struct records_change {
    struct wire_view entry;
    int slot; /* of the entry, on the stack */
    bool is_added;
  } changes[2 * PLAN_INDEXES];
};

RAFT_HIDDEN_BEGIN

/* Takes the four arguments, of which the first must be a table. Sets PLAN_ROW
** for a put. Returns false to decline. */
bool records_plan_write (lua_State *L, struct lua_machine *self,
                         struct records_plan *plan);

RAFT_HIDDEN_END

#endif
