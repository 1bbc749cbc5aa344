/* SPDX-License-Identifier: MIT
**
** given.c - see given.h. */

#include "bindings/machine/records/compiled/given.h"

#include "bindings/machine/inside.h"
#include "bindings/value/value.h"

void records_given_begin (struct records_given *given,
                          struct records_fields *fields) {
  given->fields = fields;
  given->fields->count = 0;
  given->checker.steps = 0;
  given->needed = given->schema != NULL ? given->schema->needed : 0;
  given->is_converted = false;
  given->room = FIELDS_BYTES;
  given->out = (struct raft_buffer){ .data = given->space,
                                     .capacity = sizeof given->space };
}

static bool take_room (struct records_given *given, size_t bytes) {
  given->room -= PLAN_HEAD_BYTES + (int64_t)bytes;
  return given->room >= 0;
}

static bool encode_text (struct records_given *given, struct wire_view text) {
  return take_room (given, text.size)
         && wire_value_string (&given->out, text.data, text.size) == RAFT_OK;
}

/* Appends the value at 'at'. The buffer never has to grow. */
static bool encode (struct records_given *given, int at) {
  lua_State *L = given->L;
  struct wire_view bytes;
  switch (lua_type (L, at)) {
    case LUA_TNIL:
      return take_room (given, 0) && wire_value_nil (&given->out) == RAFT_OK;
    case LUA_TSTRING:
      bytes.data = (const uint8_t *)lua_tolstring (L, at, &bytes.size);
      return encode_text (given, bytes);
#if LUA_VERSION_NUM >= 503
    case LUA_TNUMBER:
      if (lua_isinteger (L, at) && take_room (given, 0)) {
        return wire_value_integer (&given->out, lua_tointeger (L, at))
               == RAFT_OK;
      }
      break;
#endif
    default: break;
  }
  if (!records_plan_fits (L, at, PLAN_DEPTH - 1, &given->room)) {
    return false;
  }
  bytes = machine_compact_to_bytes (L, &given->self->compact, at);
  return bytes.size > 0
         && raft_buffer_append (&given->out, bytes.data, bytes.size) == RAFT_OK;
}

static bool check (struct records_given *given, struct wire_view name) {
  lua_State *L = given->L;
  const struct records_shape *field = records_shape_field (given->schema, name);
  lua_pushvalue (L, -1);
  if (field == NULL || !records_shape_check (&given->checker, field)) {
    return false;
  }
  given->needed -= records_shape_is_needed (field);
  given->is_converted |= !lua_rawequal (L, -1, -2); /* a table is a copy */
  return true;
}

bool records_given_add (struct records_given *given) {
  lua_State *L = given->L;
  struct records_field made, *list = given->fields->list;
  struct wire_cursor cursor = { given->space, 0, given->out.size };
  uint32_t at = given->fields->count;
  int key = lua_gettop (L) - 1;
  if (at == FIELDS_MAX || lua_type (L, key) != LUA_TSTRING) {
    return false;
  }
  made.name.data = (const uint8_t *)lua_tolstring (L, key, &made.name.size);
  if ((given->schema != NULL && !check (given, made.name))
      || !encode_text (given, made.name) || !encode (given, lua_gettop (L))) {
    return false;
  }
  cursor.size = given->out.size;
  (void)records_read_field (&cursor, &made);
  for (; at > 0 && records_compare (made.name, list[at - 1].name) < 0; at--) {
    list[at] = list[at - 1];
  }
  list[at] = made;
  given->fields->count++;
  lua_settop (L, key);
  return true;
}

bool records_given_read (struct records_given *given, int table) {
  lua_State *L = given->L;
  if (!lua_istable (L, table) || luaL_getmetafield (L, table, "__pairs")) {
    return false;
  }
  for (lua_pushnil (L); lua_next (L, table) != 0;) {
    if (!records_given_add (given)) {
      return false;
    }
  }
  return true;
}

static bool add_if_missing (struct records_given *given, int table,
                            const struct records_shape *field) {
  int top = lua_gettop (given->L);
  bool ok;
  records_shape_push_name (&given->checker, field);
  lua_pushvalue (given->L, -1);
  ok = binding_raw_get (given->L, table) || records_given_add (given);
  lua_settop (given->L, top);
  return ok;
}

bool records_given_complete (struct records_given *given, int table) {
  const struct records_shape *schema = given->schema;
  if (schema == NULL) {
    return true;
  } else if ((given->is_converted || given->needed > 0)
             && records_shape_inherits (&given->checker, schema, table)) {
    return false; /* schema.lua ignores __index for any other record */
  }
  for (int at = 0; at < schema->count && given->needed > 0; at++) {
    const struct records_shape *field = &schema->children[at];
    if (records_shape_is_needed (field) && !field->is_nullable
        && !add_if_missing (given, table, field)) {
      return false;
    }
  }
  return true;
}

bool records_given_complete_nullable (struct records_given *given, int table,
                                      const struct records_fields *old) {
  for (int at = 0; at < given->schema->count; at++) {
    const struct records_shape *field = &given->schema->children[at];
    if (records_shape_is_needed (field) && field->is_nullable
        && (old->count == 0 || records_find (old, field->name) != NULL)
        && !add_if_missing (given, table, field)) {
      return false;
    }
  }
  return true;
}

/* Returns whether the check leaves a stored field as it is. */
static bool is_kept (struct records_given *given,
                     const struct records_field *field,
                     const struct records_shape *shape) {
  lua_State *L = given->L;
  struct wire_view value = { field->name.data + field->name.size, 0 };
  value.size = (size_t)(field->bytes.data + field->bytes.size - value.data);
  if (shape == NULL || field->value.type == WIRE_NIL
      || binding_value_decode (L, value.data, value.size, NULL) != RAFT_OK
      || !records_shape_check (&given->checker, shape)
      || (field->value.type == WIRE_STRING && lua_type (L, -1) != LUA_TSTRING)
      || (lua_istable (L, -1)
          && records_compare (value, machine_compact_to_bytes (
               L, &given->self->compact, lua_gettop (L))) != 0)) {
    return false;
  }
  lua_pop (L, 1);
  given->needed -= records_shape_is_needed (shape);
  return true;
}

bool records_given_convert (struct records_given *given,
                            const struct records_fields *stored) {
  const struct records_shape *schema = given->schema;
  for (uint32_t at = 0; at < stored->count; at++) {
    const struct records_field *field = &stored->list[at];
    if (!is_kept (given, field, records_shape_field (schema, field->name))) {
      return false;
    }
  }
  for (int at = 0; at < schema->count && given->needed > 0; at++) {
    const struct records_shape *field = &schema->children[at];
    if (records_shape_is_needed (field) && !field->is_nullable
        && records_find (stored, field->name) == NULL) {
      records_shape_push_name (&given->checker, field);
      lua_pushnil (given->L);
      if (!records_given_add (given)) {
        return false;
      }
      lua_pop (given->L, 1);
    }
  }
  return true;
}
