/* SPDX-License-Identifier: MIT
**
** counters.c - updates the byte counts of the service, the account and the
** collection after a write, and the collection's last id (counters.h). */

#include "bindings/machine/records/compiled/counters.h"

#include <string.h>

#include "bindings/machine/internal.h"
#include "bindings/machine/records/compiled/upvalues.h"

enum counter { OF_SERVICE, OF_ACCOUNT, OF_COLLECTION, OF_IDS, COUNTERS };

/* For each counter: the position of its latest note in the undo log. */
void records_counters_push_notes (lua_State *L) {
  size_t size = COUNTERS * sizeof (int);
  memset (lua_newuserdata (L, size), 0, size);
}


/* Returns whether the innermost transaction has noted a field at this position
** of the undo log. The field's key is on top. */
static bool is_noted (lua_State *L, int table, int position) {
  const struct machine_undo_log *undo_log = &machine_of (L)->undo_log;
  bool is_found;
  if (position < undo_log->floor || position >= undo_log->size
      || undo_log->is_pruned) {
    return false;
  }
  lua_rawgeti (L, LUA_REGISTRYINDEX, undo_log->list);
  lua_rawgeti (L, -1, position + 1);
  lua_rawgeti (L, -2, position + 2);
  is_found = lua_rawequal (L, -2, table) && lua_rawequal (L, -1, -4);
  lua_pop (L, 3);
  return is_found;
}

/* Pops a number, and makes it the value of a field that the table has. One note
** serves all writes of a batch, but each takes the same steps. */
static void set_field (lua_State *L, int table, int name,
                       enum counter counter) {
  struct lua_machine *self = machine_of (L);
  int *positions = lua_touserdata (L, lua_upvalueindex (UP_NOTES));
  lua_pushvalue (L, lua_upvalueindex (name));
  if (is_noted (L, table, positions[counter])) {
    machine_steps_take (L, &self->steps, STEPS_PER_WRITE);
  } else {
    positions[counter] = self->undo_log.size;
    machine_undo_log_note_field (L, self, table, lua_gettop (L));
  }
  lua_insert (L, -2);
  lua_rawset (L, table);
}

static void push_plus (lua_State *L, int old, int amount) {
#if LUA_VERSION_NUM >= 503
  lua_pushvalue (L, old);
  lua_pushinteger (L, amount);
  lua_arith (L, LUA_OPADD);
#else
  lua_pushnumber (L, lua_tonumber (L, old) + amount);
#endif
}

/* Does what room.check and room.add do. Returns false, and changes nothing, at
** the limit and for an account that would be empty. */
static bool count_in_room (lua_State *L, int own, int growth) {
  int used = own + 1, accounts = own + 2, had = own + 3, limits = own + 4;
  int limit = own + 5;
  if (!lua_istable (L, own) || records_get (L, own, UP_BYTES) != LUA_TNUMBER
      || records_get (L, own, UP_ACCOUNTS) != LUA_TTABLE
      || records_get (L, accounts, UP_ACCOUNT) != LUA_TNUMBER
      || records_get (L, own, UP_LIMITS) != LUA_TTABLE) {
    return false;
  }
  if (records_get (L, limits, UP_BYTES) == LUA_TNIL) {
    limit = lua_upvalueindex (UP_DEFAULT_BYTES);
  }
  if (lua_tonumber (L, used) + growth > lua_tonumber (L, limit)
      || lua_tonumber (L, had) + growth <= 0) {
    return false;
  }
  push_plus (L, used, growth);
  set_field (L, own, UP_BYTES, OF_SERVICE);
  push_plus (L, had, growth);
  set_field (L, accounts, UP_ACCOUNT, OF_ACCOUNT);
  return true;
}

/* Returns false, and changes nothing, if Lua has to decide. */
static bool count (lua_State *L, const struct records_plan *plan) {
  int pair_bytes = (int)lua_tointeger (L, lua_upvalueindex (UP_PAIR_BYTES));
  int growth = plan->bytes + plan->pairs * pair_bytes;
  int bytes = lua_gettop (L) + 1;
  if (growth != 0) {
    if (records_get (L, PLAN_COLLECTION, UP_BYTES) != LUA_TNUMBER
        || (records_running (L, UP_OWN)
            && !count_in_room (L, bytes + 1, growth))) {
      return false;
    }
    push_plus (L, bytes, growth);
    set_field (L, PLAN_COLLECTION, UP_BYTES, OF_COLLECTION);
  }
  if (plan->last_id != 0) {
    binding_push_integer (L, plan->last_id);
    set_field (L, PLAN_COLLECTION, RECORDS_LAST_ID, OF_IDS);
  }
  return true;
}

void records_counters_add (lua_State *L, const struct records_plan *plan) {
  if (!count (L, plan)) {
    records_plan_count (L, plan, lua_upvalueindex (UP_COUNTER));
  }
}
