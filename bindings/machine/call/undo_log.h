/* SPDX-License-Identifier: MIT
**
** undo_log.h - what a handler of an atomic machine has overwritten.
**
** Copying the state before each command would cost time in proportion to the
** state. Instead, a handler writes in place, and each write first adds the old
** value to this log, which a rollback plays backwards.
**
** The undo log is a Lua list, so its memory counts as the machine's. Each
** record is three values, whose types tell its kind:
**
**   table        key     the field's old value
**   table        nil     the old metatable
**   function     number  the old value of that upvalue
**   compact map  key     the old value, encoded; nil if there was none
**   number       number  a table whose elements have moved by one place, from
**                        the first position towards the second
**
** From semantics 8 on, the list itself may stand for an old value of nil,
** because Lua recounts a list with many holes again and again while it grows.
**
** A "scratch table" is a young one (atomic/savable.h) that was made since a
** transaction last began or ended. A rollback removes every reference to it
** from the state. So from semantics 10 on, a usual write to it takes the steps
** of a record, but adds none.
**
** While no transaction (atomic/transaction.h) has opened the undo log, nothing
** is noted. Each record costs steps, so the functions that note may raise an
** error. Call them before the write. Stack indexes must be positive. */

#ifndef RAFT_BINDINGS_MACHINE_CALL_UNDO_LOG_H
#define RAFT_BINDINGS_MACHINE_CALL_UNDO_LOG_H

#include "base/types.h"
#include "bindings/compat.h"

struct lua_machine;

#define UNDO_LOG_RECORD_VALUES 3
#define NEWINDEX_CHAIN_MAX 2000 /* no Lua follows a longer chain */

struct machine_undo_log {
  int depth; /* of the open transactions, one inside the other */
  uint64_t number; /* of the latest outermost transaction, from 1 */
  /* Changes whenever a transaction begins or ends. A young table
  ** (atomic/savable.h) keeps the value from its allocation. */
  uint32_t phase;
  int size;  /* values in the list */
  int floor; /* that size when the innermost transaction began */
  int peak;  /* of that size, in the outermost transaction */
  bool has_metafield; /* a table has got a key such as __gc */
  bool has_bad_key;   /* or one that cannot be encoded (atomic/savable.h) */
  /* Since the last search of metatables.c, a field may have been set outside a
  ** transaction, or by a rollback. */
  bool has_missed_write;
  bool is_pruned;     /* see prune.h */
  /* The machine's lowest memory use since the latest pruning, or since the
  ** outermost transaction began. */
  uint64_t least_bytes;
  uint64_t moved; /* elements whose shifts the latest pruning has followed */
  int list;  /* its key in the registry */
};

void machine_undo_log_new (lua_State *L, struct machine_undo_log *undo_log);
/* Begins a transaction, and returns the floor of the transaction around it. */
int machine_undo_log_enter (struct lua_machine *self);
/* Ends a transaction, given that floor. The outermost one empties the undo
** log. */
void machine_undo_log_leave (lua_State *L, struct machine_undo_log *undo_log,
                             int floor);
/* Pushes the record that follows the first 'size' values of the list. */
void machine_undo_log_push (lua_State *L, int list, int size);
/* Removes the last record, and pushes it. One that begins with nil is void. */
void machine_undo_log_pop (lua_State *L, struct machine_undo_log *undo_log);

/* Pops a record, and appends it. */
void machine_undo_log_add (lua_State *L, struct lua_machine *self);
/* Notes all that 'table[key] = value' can change without running Lua code.
** Does nothing for a compact map, which notes its own writes. */
void machine_undo_log_note_field (lua_State *L, struct lua_machine *self,
                                  int table, int key);
/* The two halves of that function. The first needs a table. If the write needs
** a record, it returns false and takes no steps, and the second must follow. */
bool machine_undo_log_skip_field (lua_State *L, struct lua_machine *self,
                                  int table, int key);
void machine_undo_log_record_field (lua_State *L, struct lua_machine *self,
                                    int table, int key);
void machine_undo_log_note_element (lua_State *L, struct lua_machine *self,
                                    int table, lua_Integer position);
void machine_undo_log_note_metatable (lua_State *L, struct lua_machine *self,
                                      int table);
/* Returns true only for a scratch table that surely has just one border. */
bool machine_undo_log_is_sequence (lua_State *L, const struct lua_machine *self,
                                   int table);

#endif
