/* SPDX-License-Identifier: MIT
**
** length.c - the length of a table, as a function of its keys alone.
**
** The search doubles its stride until it is past the end, and then halves it.
** Like Lua's own search it takes no steps, unless the keys lead it so far that
** it must fall back on counting them one by one. */

#include "bindings/machine/sandbox/length.h"

#include "bindings/machine/internal.h"

/* Two searches with such strides reach no position that overflows an int. */
#define STRIDE_MAX (1 << 28)

/* Returns whether the list has one of the 'width' keys from 'first' on. */
static bool has_any (lua_State *L, int list, int first, int width) {
  for (int at = first; at < first + width; at++) {
    bool is_there;
#if LUA_VERSION_NUM >= 503
    is_there = lua_rawgeti (L, list, at) != LUA_TNIL;
#else
    lua_rawgeti (L, list, at);
    is_there = !lua_isnil (L, -1);
#endif
    lua_pop (L, 1);
    if (is_there) {
      return true;
    }
  }
  return false;
}

/* Returns 'low' or a greater key, which 'width' missing keys follow. Returns -1
** if the keys reach too far. */
static int search (lua_State *L, int list, int low, int width) {
  int stride = 1;
  for (; has_any (L, list, low + stride, width); stride *= 2) {
    if (stride == STRIDE_MAX) {
      return -1;
    }
    low += stride;
  }
  for (stride /= 2; stride > 0; stride /= 2) {
    if (has_any (L, list, low + stride, width)) {
      low += stride;
    }
  }
  return low;
}

/* A few dozen keys at doubling distances can lead a search astray. The first
** border is then found one key at a time, which must take steps. */
static int first_border (lua_State *L, struct lua_machine *self, int list) {
  int length = 0;
  while (has_any (L, list, length + 1, 1)) {
    length++;
  }
  machine_steps_take (L, &self->steps, (uint64_t)length);
  return length;
}

/* Most lists have no hole, so the wide search follows a cheaper one. */
lua_Integer machine_length_border (lua_State *L, struct lua_machine *self,
                                   int list) {
  int length;
  if (machine_undo_log_is_sequence (L, self, list)) {
    return (lua_Integer)lua_rawlen (L, list);
  }
  length = search (L, list, 0, 1);
  if (length >= 0 && has_any (L, list, length + 2, LENGTH_GAP_MAX)) {
    length = search (L, list, length, LENGTH_GAP_MAX + 1);
  }
  return length >= 0 ? length : first_border (L, self, list);
}

bool machine_length_is_steady (lua_State *L, const struct lua_machine *self,
                               int list) {
  if (!self->transactions.has_steady_length || !lua_istable (L, list)) {
    return false;
  } else if (LUA_VERSION_NUM >= 503 && luaL_getmetafield (L, list, "__len")) {
    lua_pop (L, 1);
    return false;
  }
  return true;
}

lua_Integer machine_length_of (lua_State *L, struct lua_machine *self,
                               int list) {
  if (machine_length_is_steady (L, self, list)) {
    return machine_length_border (L, self, list);
  }
  return binding_length (L, list);
}
