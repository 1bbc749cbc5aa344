/* SPDX-License-Identifier: MIT
**
** shape.h - types of raft.arguments, compiled.
**
** A declared argument or a schema is checked at every call, so its type is
** turned once into a tree of C structs, called "shapes" (compile.h).
**
** A check gives the result of lua/raft/arguments/check.lua, or declines, which
** leaves the check and its message to that file. It declines each wrong value,
** each string with a pattern, a table of the type 'any', and a duration that
** has an unusual form or causes a warning. It runs no Lua code, and its verdict
** does not depend on the order of Lua's next. */

#ifndef RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_SHAPE_H
#define RAFT_BINDINGS_MACHINE_RECORDS_COMPILED_SHAPE_H

#include "bindings/compat.h"
#include "wire/value.h"

#define SHAPE_DEPTH 16 /* a deeper type is not compiled */
#define SHAPE_SLOTS (4 * SHAPE_DEPTH + LUA_MINSTACK) /* that a check needs */

enum shape_kind {
  SHAPE_TEXT, SHAPE_WHOLE, SHAPE_NUMBER, SHAPE_DURATION, SHAPE_BOOLEAN,
  SHAPE_CHOICE, SHAPE_ANY, SHAPE_LIST, SHAPE_MAP, SHAPE_OBJECT, SHAPE_OTHER
};

/* A table keeps the Lua values of all shapes of a type, at these offsets. The
** set maps each choice to itself. */
enum shape_constant {
  SHAPE_NAME = 1, SHAPE_DEFAULT, SHAPE_SET, SHAPE_CONSTANTS = SHAPE_SET
};

struct records_shape {
  enum shape_kind kind;
  bool is_optional, is_nullable, has_default;
  lua_Number min, max;
  /* The fields of an object, the item of a list, or a map's item and key. */
  const struct records_shape *children;
  int count;
  int needed;            /* children that records_shape_is_needed accepts */
  struct wire_view name; /* of a field */
  int constants;         /* where its Lua values begin */
};

struct records_checker {
  lua_State *L;
  int constants; /* a stack index */
  int steps, steps_max;
};

static inline bool records_shape_is_needed (const struct records_shape *field) {
  return !field->is_optional || field->has_default;
}

/* Pops the machine, a userdata with the shapes, and the table of their Lua
** values. Pushes the compiled type. */
void records_shape_close (lua_State *L);
/* Returns NULL unless the value on top is a compiled type. Otherwise pushes a
** table, which the checker needs. */
const struct records_shape *records_shape_open (
  lua_State *L, int steps_max, struct records_checker *checker);
/* Returns NULL if the object has no such field. */
const struct records_shape *records_shape_field (
  const struct records_shape *object, struct wire_view name);
void records_shape_push_name (const struct records_checker *checker,
                              const struct records_shape *field);
/* Replaces the value on top by its checked copy, which may be nil. Returns
** false to decline. The stack may then have grown. */
bool records_shape_check (struct records_checker *checker,
                          const struct records_shape *shape);
/* Returns whether __index could give the table a key that check.lua reads. */
bool records_shape_inherits (const struct records_checker *checker,
                             const struct records_shape *shape, int table);

#endif
