/* SPDX-License-Identifier: MIT
**
** input.h - checks the fields of a write against a schema, and encodes them.
**
** This does what lua/raft/records/schema.lua does before a put or an update.
** Functions that return false decline, and may leave values on the stack. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_INPUT_H
#define RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_INPUT_H

#include "bindings/machine/records/plan.h"
#include "bindings/machine/records/compiled/shape.h"

#define INPUT_STEPS_MAX 4096 /* for the check of one record */

struct records_input {
  lua_State *L;
  struct lua_machine *self;
  const struct records_shape *schema; /* NULL: any fields are allowed */
  struct records_checker checker;
  struct records_fields *fields; /* they point into 'space' */
  int needed;                    /* fields that are still missing */
  bool is_converted; /* a field is a table, or the check has changed one */
  int64_t room;
  struct raft_buffer out;
  uint8_t space[FIELDS_BYTES];
};

/* Empties 'fields'. The caller has set the members before that one. */
void records_input_begin (struct records_input *input,
                          struct records_fields *fields);
/* Pops a value, and adds it under the name that precedes it on the stack. */
bool records_input_add (struct records_input *input);
/* Adds all fields of the table at this stack index. */
bool records_input_read (struct records_input *input, int table);
/* Adds the defaults that this table lacks, except those of nullable fields.
** Afterwards, 'needed' counts the missing ones of those. */
bool records_input_complete (struct records_input *input, int table);
/* Adds these too, unless there is an 'old' record that also lacks them. */
bool records_input_complete_nullable (struct records_input *input, int table,
                                      const struct records_fields *old);
/* Checks a stored record, and adds the defaults that it lacks, except those of
** nullable fields. Declines a record that needs any other change. */
bool records_input_convert (struct records_input *input,
                            const struct records_fields *stored);

#endif
