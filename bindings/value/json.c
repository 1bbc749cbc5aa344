/* SPDX-License-Identifier: MIT
**
** json.c - the function raft.core.read_json; see json.h. */

#include "bindings/value/json.h"

#include "bindings/value/value.h"
#include "history/parse.h"
#include "wire/value.h"

#if LUA_VERSION_NUM >= 503
#define JSON_INTEGER_MAX INT64_MAX
#else
#define JSON_INTEGER_MAX (WIRE_INTEGER_LIMIT - 1)
#endif

static int read_json (lua_State *L) {
  size_t size;
  const char *text = luaL_checklstring (L, 1, &size);
  struct raft_buffer *value = binding_buffer_push (L);
  struct parse parse;
  int status;
  parse_init (&parse, value, JSON_INTEGER_MAX);
  parse.is_lenient = true;
  status = parse_json_text (&parse, (const uint8_t *)text, size);
  parse_free (&parse);
  if (status == RAFT_OK) {
    lua_pushboolean (L, 1);
    status = binding_value_decode (L, value->data, value->size, &parse.detail);
  }
  raft_buffer_free (value);
  if (status == RAFT_OK) {
    return 2;
  }
  lua_pushnil (L);
  lua_pushstring (L, parse.detail.text[0] != '\0' ? parse.detail.text
                                                  : raft_error_text (status));
  lua_pushinteger (L, (lua_Integer)parse.at + 1);
  return 3;
}

void binding_json_open (lua_State *L) {
  lua_pushcfunction (L, read_json);
  lua_setfield (L, -2, "read_json");
}
