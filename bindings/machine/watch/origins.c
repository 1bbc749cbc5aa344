/* SPDX-License-Identifier: MIT
**
** origins.c - reads the stack at which an error is raised. */

#include "bindings/machine/watch/origins.h"

#include <string.h>

#include "base/checksum.h"
#include "bindings/machine/common/output.h"
#include "bindings/system/time_limit.h"
#include "bindings/value/field.h"

static uint64_t identify (lua_State *L, int index) {
  size_t size;
  const char *text;
  if (lua_type (L, index) != LUA_TSTRING) {
    return (uintptr_t)lua_topointer (L, index);
  }
  text = lua_tolstring (L, index, &size);
  return raft_checksum (text, size, 0);
}

static const struct machine_origin *find (const struct machine_origins *origins,
                                          uint64_t error) {
  for (size_t i = 0; i < origins->count && i < MACHINE_ORIGINS_MAX; i++) {
    if (origins->latest[i].error == error) {
      return &origins->latest[i];
    }
  }
  return NULL;
}

static void read_thrower (lua_State *L, struct machine_origin *origin,
                          int error) {
  lua_Debug at;
  bool is_thrown;
  if (!lua_getstack (L, 1, &at) || !lua_getinfo (L, "fn", &at)) {
    return;
  }
  origin->is_assert = at.name != NULL && strcmp (at.name, "assert") == 0;
  is_thrown = lua_rawequal (L, -1, error);
  lua_pop (L, 1);
  if (is_thrown && lua_getstack (L, 2, &at) && lua_getinfo (L, "S", &at)) {
    memcpy (origin->thrower, at.short_src, sizeof origin->thrower);
  }
}

void machine_origins_add (lua_State *L, struct machine_origins *origins,
                          int error) {
  uint64_t id = identify (L, 1);
  struct machine_origin *origin;
  lua_Debug at;
  if (find (origins, id) != NULL) {
    return;
  }
  origin = &origins->latest[origins->count++ % MACHINE_ORIGINS_MAX];
  *origin = (struct machine_origin){ .error = id };
  read_thrower (L, origin, error);
  if (binding_find_user_line (L, "@raft/", &at)) {
    memcpy (origin->file, at.short_src, sizeof origin->file);
    origin->line = at.currentline;
    (void)machine_append_calls (L, origin->traceback, sizeof origin->traceback);
  }
}

void machine_origins_push (lua_State *L, const struct machine_origins *origins,
                           int index) {
  const struct machine_origin *origin = find (origins, identify (L, index));
  lua_newtable (L);
  if (origin != NULL && origin->thrower[0] != '\0') {
    field_set_string (L, "thrower", origin->thrower);
  }
  if (origin != NULL && origin->is_assert) {
    field_set_boolean (L, "is_assert", true);
  }
  if (origin != NULL && origin->file[0] != '\0') {
    field_set_string (L, "file", origin->file);
    field_set_number (L, "line", (uint64_t)origin->line);
    field_set_string (L, "traceback", origin->traceback);
  }
}
