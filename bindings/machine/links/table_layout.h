/* SPDX-License-Identifier: MIT
**
** table_layout.h - chooses the array part and the hash part of a restored
** table.
**
** An image stores any table that is no pure list as a map. In Lua's hash part,
** its dense integer keys would take up to three times the memory that they had.
** But the layout decides which border Lua's own # finds in a list with holes.
**
** Rule: unless the machine has a steady length (sandbox/length.h), a map whose
**       positive integer keys have a gap goes wholly into the hash part, so
**       that old logs replay with the same lengths.
** Rule: so does every map in an upgrade to semantics below 10, since a later
**       command of that log may make a gap. */

#ifndef RAFT_BINDINGS_MACHINE_LINKS_TABLE_LAYOUT_H
#define RAFT_BINDINGS_MACHINE_LINKS_TABLE_LAYOUT_H

#include "bindings/compat.h"
#include "wire/value.h"

struct lua_machine;

/* The arguments of lua_createtable. */
struct machine_table_layout {
  int items, pairs;
};

/* An encoded table, or a part of one. Its values may have marks. */
struct table_layout_part {
  struct wire_cursor cursor; /* after the head */
  uint32_t count;
  bool is_array;
};

/* Sets *layout for a table with the keys of both parts. If a rule forbids that,
** sets it to the plain layout of the first part, and returns false. */
bool machine_table_layout_choose (const struct lua_machine *self,
                                  struct table_layout_part first,
                                  struct table_layout_part second,
                                  struct machine_table_layout *layout);
/* Pushes an empty table that has room for the keys of one part. */
void machine_table_layout_push (lua_State *L, const struct lua_machine *self,
                                struct table_layout_part part);

#endif
