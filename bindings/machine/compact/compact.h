/* SPDX-License-Identifier: MIT
**
** compact.h - compact maps (map.h) in the Lua state of a machine.
**
** Their memory comes from the machine's heap and counts towards its limit. Old
** pairs that only a snapshot still holds do not count, because a snapshot must
** not halt the machine. Functions with an argument L run in a protected call
** and may raise errors. */

#ifndef RAFT_BINDINGS_MACHINE_COMPACT_COMPACT_H
#define RAFT_BINDINGS_MACHINE_COMPACT_COMPACT_H

#include "bindings/compat.h"
#include "bindings/machine/compact/map.h"
#include "port/machine.h"

struct lua_machine;

/* What the compact maps of one Lua state share. */
struct machine_compact {
  struct raft_memory memory; /* first member */
  struct lua_machine *machine;
  struct raft_buffer *scratch; /* for encoding a value; Lua owns it */
  uint64_t bytes;              /* of all maps */
  size_t unreported; /* growth that Lua's garbage collector does not know of */
  bool has_maps;     /* a map has been made */
  bool starts_with_maps; /* the file or the first new() has made one */
  bool is_kv;            /* the machine is the newest raft.kv itself */
};

RAFT_HIDDEN_BEGIN

/* ---- userdata.c -------------------------------------------------------- */

/* Provides the functions that raft.ordered uses, before that is loaded. */
void machine_compact_open (lua_State *L, struct lua_machine *self);
/* Returns NULL if the value at 'index' is not a compact map. */
struct compact_map *machine_compact_test (lua_State *L, int index);
/* Pushes a map with the pairs of a canonically encoded table. */
void machine_compact_push (lua_State *L, struct machine_compact *shared,
                           struct wire_view table);
/* Like compact_map_set, and appends the old value, or nil, to 'answer' unless
** that is NULL. Halts the machine if memory runs out. */
void machine_compact_set (lua_State *L, struct compact_map *map,
                          const struct compact_key *key, struct wire_view value,
                          struct raft_buffer *answer);
/* Appends the value of a record, or nil for NULL. Errors: RAFT_ENOMEM. */
int machine_compact_answer (const struct tree_record *record,
                            struct raft_buffer *answer);

/* ---- image.c ----------------------------------------------------------- */

/* Whether this Lua decodes the bytes to a value that it encodes to the same
** bytes. Only such bytes may enter a map without passing through Lua. */
bool machine_compact_is_exact (struct wire_view bytes);
/* Like machine_push_image, but the image has a compact map wherever the
** snapshot of the new instance has one. */
void machine_compact_push_image (lua_State *L, struct lua_machine *self);
/* Raises an error if a restore would turn a plain table of the snapshot on top
** of the stack into a compact map. The two behave differently, so members that
** restart would diverge from those that ran migrate(). */
void machine_compact_check_migrated (lua_State *L, struct lua_machine *self);

/* ---- kv.c -------------------------------------------------------------- */

/* Makes the instances of the machine compact if it is raft.kv itself. The
** result of machine.open (lua/raft/machine.lua) is on top of the stack. */
void machine_compact_opened (lua_State *L, struct lua_machine *self);
/* Returns the map of such an instance, or NULL. Only restore() replaces it. */
struct compact_map *machine_kv_map (lua_State *L, struct lua_machine *self);
/* Performs a plain get, set or delete, and appends the answer of kv.lua.
** Returns false, and changes nothing, for all that kv.lua must do itself. */
bool machine_kv_perform (lua_State *L, struct compact_map *map, bool is_query,
                         const struct machine_entry *entry,
                         struct raft_buffer *answer);

RAFT_HIDDEN_END

#endif
