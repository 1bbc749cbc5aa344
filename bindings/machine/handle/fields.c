/* SPDX-License-Identifier: MIT
**
** fields.c - splits an encoded state into its fields, and skips and compares
** encoded values, for tools in Lua (fields.h). */

#include "bindings/machine/handle/fields.h"

#include <string.h>

#include "bindings/machine/call/call.h"
#include "bindings/machine/common/slots.h"
#include "bindings/machine/encode/answer.h"
#include "bindings/machine/encode/copy.h"
#include "bindings/machine/links/links.h"
#include "bindings/value/value.h"
#include "sim/trace/difference.h"

/* The values of a compact map have their own levels, below the map's. */
#define SCALARS_DEPTH_MAX (2 * WIRE_VALUE_DEPTH)

/* Pushes the string for 'value'. Its key is on top of the stack. */
static void push_bytes (lua_State *L, struct wire_view value, int like) {
  if (lua_istable (L, like)) {
    size_t size;
    const char *known;
    lua_pushvalue (L, -1);
    lua_rawget (L, like);
    known = lua_tolstring (L, -1, &size);
    if (known != NULL && size == value.size
        && memcmp (known, value.data, size) == 0) {
      return;
    }
    lua_pop (L, 1);
  }
  lua_pushlstring (L, (const char *)value.data, value.size);
}

void machine_fields_push (lua_State *L, struct wire_view map, int like) {
  struct wire_cursor cursor = { map.data, map.size, 0 };
  struct wire_view name, value;
  uint32_t count = 0;
  (void)wire_cursor_map (&cursor, &count); /* an empty one may be a list */
  lua_newtable (L);
  while (count-- > 0 && wire_cursor_string (&cursor, &name) == RAFT_OK
         && wire_cursor_value (&cursor, &value) == RAFT_OK) {
    lua_pushlstring (L, (const char *)name.data, name.size);
    push_bytes (L, value, like);
    lua_rawset (L, -3);
  }
}

/* ---- costs ------------------------------------------------------------- */

static void push_plain (lua_State *L, struct lua_machine *self) {
  lua_newtable (L);
  lua_pushnil (L);
  while (lua_next (L, MACHINE_SLOT_INSTANCE) != 0) {
    struct copy_survey survey;
    if (lua_type (L, -2) == LUA_TSTRING
        && machine_links_survey_tree (L, self, &survey, NULL) == RAFT_OK) {
      lua_pushvalue (L, -2);
      lua_pushnumber (L, (lua_Number)survey.steps);
      lua_rawset (L, -5);
    }
    lua_pop (L, 1);
  }
}

static void body_costs (lua_State *L, struct machine_job *job) {
  int costs = lua_gettop (L) + 1;
  lua_newtable (L);
  push_plain (L, job->self);
  lua_setfield (L, costs, "plain");
  if (luaL_getmetafield (L, MACHINE_SLOT_INSTANCE, "service.library")) {
    lua_getfield (L, -1, "running");
    lua_getfield (L, -1, "checked");
    lua_setfield (L, costs, "checked");
  }
  lua_settop (L, costs);
  machine_encode_top (L, job);
}

int machine_fields_push_costs (lua_State *L, struct lua_machine *self) {
  struct raft_buffer *bytes = binding_buffer_push (L);
  struct machine_request request = { .bytes = *bytes };
  struct machine_job job = { .self = self, .request = &request };
  bool ok = self->L != NULL && self->halted == RAFT_OK
            && machine_optional_call (&job, body_costs);
  *bytes = request.bytes;
  if (!ok) {
    return 0;
  }
  return binding_value_decode (L, bytes->data, bytes->size, NULL) == RAFT_OK;
}

/* ---- encoded values ---------------------------------------------------- */

static struct wire_cursor check_cursor (lua_State *L) {
  struct wire_cursor cursor = { NULL, 0, 0 };
  lua_Number at = luaL_checknumber (L, 2);
  cursor.data = (const uint8_t *)luaL_checklstring (L, 1, &cursor.size);
  luaL_argcheck (L, at >= 1 && at <= (lua_Number)cursor.size, 2,
                 "expected a position in the string");
  cursor.at = (size_t)at - 1;
  return cursor;
}

static lua_Integer count_scalars (lua_State *L, struct wire_cursor *cursor,
                                  unsigned depth) {
  struct wire_value head = { .type = WIRE_NIL };
  lua_Integer count = 0;
  luaL_argcheck (L, depth <= SCALARS_DEPTH_MAX
                      && wire_cursor_next (cursor, &head) == RAFT_OK,
                 1, "expected an encoded value");
  if (head.type != WIRE_MAP && head.type != WIRE_ARRAY) {
    return head.type != WIRE_NIL;
  }
  for (uint32_t i = 0; i < head.count; i++) {
    if (head.type == WIRE_MAP) {
      (void)wire_cursor_skip (cursor); /* after a bad key, the value fails */
    }
    count += count_scalars (L, cursor, depth + 1);
  }
  return count;
}

int machine_fields_head (lua_State *L) {
  struct wire_cursor cursor = check_cursor (L);
  struct wire_value head;
  if (wire_cursor_next (&cursor, &head) != RAFT_OK
      || (head.type != WIRE_MAP && head.type != WIRE_ARRAY)) {
    return 0;
  }
  lua_pushinteger (L, (lua_Integer)head.count);
  lua_pushboolean (L, head.type == WIRE_MAP);
  lua_pushinteger (L, (lua_Integer)cursor.at + 1);
  return 3;
}

int machine_fields_skip (lua_State *L) {
  struct wire_cursor cursor = check_cursor (L);
  luaL_argcheck (L, wire_cursor_skip (&cursor) == RAFT_OK, 1,
                 "expected an encoded value");
  lua_pushinteger (L, (lua_Integer)cursor.at + 1);
  return 1;
}

int machine_fields_scalars (lua_State *L) {
  struct wire_cursor cursor = check_cursor (L);
  lua_pushinteger (L, count_scalars (L, &cursor, 0));
  return 1;
}

int machine_fields_difference (lua_State *L) {
  struct wire_view own, other;
  struct raft_detail text;
  own.data = (const uint8_t *)luaL_checklstring (L, 1, &own.size);
  other.data = (const uint8_t *)luaL_checklstring (L, 2, &other.size);
  lua_pushstring (
    L, sim_value_difference (own, other, "state", &text) ? text.text : NULL);
  return 1;
}
