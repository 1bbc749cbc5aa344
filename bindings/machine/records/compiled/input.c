/* SPDX-License-Identifier: MIT
**
** input.c - checks and encodes the fields that a caller passes to a write, and
** adds the schema's defaults (input.h). */

#include "bindings/machine/records/compiled/input.h"

#include "bindings/machine/internal.h"
#include "bindings/value/value.h"

void records_input_begin (struct records_input *input,
                          struct records_fields *fields) {
  input->fields = fields;
  input->fields->count = 0;
  input->checker.steps = 0;
  input->needed = input->schema != NULL ? input->schema->needed : 0;
  input->is_converted = false;
  input->room = FIELDS_BYTES;
  input->out = (struct raft_buffer){ .data = input->space,
                                     .capacity = sizeof input->space };
}

static bool take_room (struct records_input *input, size_t bytes) {
  input->room -= PLAN_HEAD_BYTES + (int64_t)bytes;
  return input->room >= 0;
}

static bool encode_text (struct records_input *input, struct wire_view text) {
  return take_room (input, text.size)
         && wire_value_string (&input->out, text.data, text.size) == RAFT_OK;
}

/* Appends the value at 'at'. The buffer never has to grow. */
static bool encode (struct records_input *input, int at) {
  lua_State *L = input->L;
  struct wire_view bytes;
  switch (lua_type (L, at)) {
    case LUA_TNIL:
      return take_room (input, 0) && wire_value_nil (&input->out) == RAFT_OK;
    case LUA_TSTRING:
      bytes.data = (const uint8_t *)lua_tolstring (L, at, &bytes.size);
      return encode_text (input, bytes);
#if LUA_VERSION_NUM >= 503
    case LUA_TNUMBER:
      if (lua_isinteger (L, at) && take_room (input, 0)) {
        return wire_value_integer (&input->out, lua_tointeger (L, at))
               == RAFT_OK;
      }
      break;
#endif
    default: break;
  }
  if (!records_plan_fits (L, at, PLAN_DEPTH - 1, &input->room)) {
    return false;
  }
  bytes = machine_compact_to_bytes (L, &input->self->compact, at);
  return bytes.size > 0
         && raft_buffer_append (&input->out, bytes.data, bytes.size) == RAFT_OK;
}

static bool check (struct records_input *input, struct wire_view name) {
  lua_State *L = input->L;
  const struct records_shape *field = records_shape_field (input->schema, name);
  lua_pushvalue (L, -1);
  if (field == NULL || !records_shape_check (&input->checker, field)) {
    return false;
  }
  input->needed -= records_shape_is_needed (field);
  input->is_converted |= !lua_rawequal (L, -1, -2); /* a table is a copy */
  return true;
}

bool records_input_add (struct records_input *input) {
  lua_State *L = input->L;
  struct records_field made, *list = input->fields->list;
  struct wire_cursor cursor = { input->space, 0, input->out.size };
  uint32_t at = input->fields->count;
  int key = lua_gettop (L) - 1;
  if (at == FIELDS_MAX || lua_type (L, key) != LUA_TSTRING) {
    return false;
  }
  made.name.data = (const uint8_t *)lua_tolstring (L, key, &made.name.size);
  if ((input->schema != NULL && !check (input, made.name))
      || !encode_text (input, made.name) || !encode (input, lua_gettop (L))) {
    return false;
  }
  cursor.size = input->out.size;
  (void)records_read_field (&cursor, &made);
  for (; at > 0 && records_compare (made.name, list[at - 1].name) < 0; at--) {
    list[at] = list[at - 1];
  }
  list[at] = made;
  input->fields->count++;
  lua_settop (L, key);
  return true;
}

bool records_input_read (struct records_input *input, int table) {
  lua_State *L = input->L;
  if (!lua_istable (L, table) || luaL_getmetafield (L, table, "__pairs")) {
    return false;
  }
  for (lua_pushnil (L); lua_next (L, table) != 0;) {
    if (!records_input_add (input)) {
      return false;
    }
  }
  return true;
}

static bool add_if_missing (struct records_input *input, int table,
                            const struct records_shape *field) {
  int top = lua_gettop (input->L);
  bool ok;
  records_shape_push_name (&input->checker, field);
  lua_pushvalue (input->L, -1);
  ok = binding_raw_get (input->L, table) || records_input_add (input);
  lua_settop (input->L, top);
  return ok;
}

bool records_input_complete (struct records_input *input, int table) {
  const struct records_shape *schema = input->schema;
  if (schema == NULL) {
    return true;
  } else if ((input->is_converted || input->needed > 0)
             && records_shape_inherits (&input->checker, schema, table)) {
    return false; /* schema.lua ignores __index for any other record */
  }
  for (int at = 0; at < schema->count && input->needed > 0; at++) {
    const struct records_shape *field = &schema->children[at];
    if (records_shape_is_needed (field) && !field->is_nullable
        && !add_if_missing (input, table, field)) {
      return false;
    }
  }
  return true;
}

bool records_input_complete_nullable (struct records_input *input, int table,
                                      const struct records_fields *old) {
  for (int at = 0; at < input->schema->count; at++) {
    const struct records_shape *field = &input->schema->children[at];
    if (records_shape_is_needed (field) && field->is_nullable
        && (old->count == 0 || records_find (old, field->name) != NULL)
        && !add_if_missing (input, table, field)) {
      return false;
    }
  }
  return true;
}

/* Returns whether the check leaves a stored field as it is. */
static bool is_kept (struct records_input *input,
                     const struct records_field *field,
                     const struct records_shape *shape) {
  lua_State *L = input->L;
  struct wire_view value = { field->name.data + field->name.size, 0 };
  value.size = (size_t)(field->bytes.data + field->bytes.size - value.data);
  if (shape == NULL || field->value.type == WIRE_NIL
      || binding_value_decode (L, value.data, value.size, NULL) != RAFT_OK
      || !records_shape_check (&input->checker, shape)
      || (field->value.type == WIRE_STRING && lua_type (L, -1) != LUA_TSTRING)
      || (lua_istable (L, -1)
          && records_compare (value, machine_compact_to_bytes (
               L, &input->self->compact, lua_gettop (L))) != 0)) {
    return false;
  }
  lua_pop (L, 1);
  input->needed -= records_shape_is_needed (shape);
  return true;
}

bool records_input_convert (struct records_input *input,
                            const struct records_fields *stored) {
  const struct records_shape *schema = input->schema;
  for (uint32_t at = 0; at < stored->count; at++) {
    const struct records_field *field = &stored->list[at];
    if (!is_kept (input, field, records_shape_field (schema, field->name))) {
      return false;
    }
  }
  for (int at = 0; at < schema->count && input->needed > 0; at++) {
    const struct records_shape *field = &schema->children[at];
    if (records_shape_is_needed (field) && !field->is_nullable
        && records_find (stored, field->name) == NULL) {
      records_shape_push_name (&input->checker, field);
      lua_pushnil (input->L);
      if (!records_input_add (input)) {
        return false;
      }
      lua_pop (input->L, 1);
    }
  }
  return true;
}
