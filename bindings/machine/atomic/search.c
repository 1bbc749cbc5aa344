/* SPDX-License-Identifier: MIT
**
** search.c - string.find, match and gmatch for an atomic machine, from
** semantics 6 on.
**
** These functions use the matcher of pattern.h, so that backtracking costs
** steps. Beyond that, they take the steps that metering.c takes for Lua's own
** functions under semantics 5. */

#include <string.h>

#include "bindings/machine/atomic/atomic.h"
#include "bindings/machine/atomic/pattern.h"
#include "bindings/machine/common/since.h"
#include "bindings/machine/internal.h"

#define ITERATOR_SEARCH lua_upvalueindex (3) /* the two strings follow */

/* Returns the offset for a position in the subject, at most its size + 1. */
static size_t offset_of (const struct pattern_search *search,
                         lua_Integer position) {
  lua_Integer size = search->end - search->subject;
  if (position < 0) {
    return position < -size ? 0 : (size_t)(size + position);
  } else if (position > size + 1) {
    return (size_t)(search->dialect->clamps_start ? size : size + 1);
  }
  return position > 0 ? (size_t)(position - 1) : 0;
}

static bool is_plain (const struct pattern_search *search) {
  for (const char *at = search->pattern; at < search->pattern_end; at++) {
    switch (*at) {
      case '$': case '%': case '(': case '*': case '+':
      case '-': case '.': case '?': case '[': case '^': return false;
#if LUA_VERSION_NUM == 501 && !defined LUA_JITLIBNAME
      case '\0': return true;
#endif
      default: break;
    }
  }
  return true;
}

/* Unlike Lua's own search, memmem takes linear time in glibc and musl. */
static bool find_plain (const struct pattern_search *search, size_t offset,
                        struct pattern_match *match) {
  size_t size = (size_t)(search->pattern_end - search->pattern);
  const char *from = search->subject + offset;
  const char *start
    = memmem (from, (size_t)(search->end - from), search->pattern, size);
  if (start == NULL) {
    return false;
  }
  match->whole = (struct pattern_span){ start, start + size };
  return true;
}

static uint64_t scan_steps (size_t first, size_t last) {
  return last > first ? (last - first) / STEP_SCANNED_BYTES : 0;
}

/* Returns the steps for what a successful string.match has read from 'first'.
** Semantics 6 sees only a position in the second capture, and semantics 7
** counts all bytes. Semantics 8 stays between them, and counts the free
** work. */
static uint64_t match_steps (const struct pattern_search *search,
                             const struct pattern_match *match, size_t first,
                             int64_t work) {
  uint64_t semantics = search->dialect->machine->semantics, steps = 0;
  uint64_t most
    = scan_steps (first, (size_t)(match->whole.end - search->subject));
  if (match->count >= 2 && match->captures[1].end == NULL) {
    steps = scan_steps (
      first, (size_t)(match->captures[1].start - search->subject) + 1);
  }
  if (semantics < SINCE_CHARGED_SCANS) {
    return steps;
  } else if (semantics < SINCE_CHEAP_SCANS) {
    return most;
  } else if (work / PATTERN_WORK_PER_STEP > (int64_t)steps) {
    steps = (uint64_t)(work / PATTERN_WORK_PER_STEP);
  }
  return steps < most ? steps : most;
}

static int search_once (lua_State *L, bool is_find) {
  struct pattern_search search = { .is_anchored = false };
  struct pattern_match match;
  lua_Integer position;
  size_t offset, scanned = 0;
  uint64_t steps = 0;
  int64_t credit = 0;
  int results = 1;
  bool is_found;
  match.count = 0;
  machine_pattern_read (L, &search);
  position = luaL_optinteger (L, 3, 0);
  offset = offset_of (&search, position);
  if (search.subject + offset > search.end) {
    is_found = false;
  } else if (is_find && (lua_toboolean (L, 4) || is_plain (&search))) {
    is_found = find_plain (&search, offset, &match);
  } else {
    machine_pattern_begin (&search, offset, true);
    credit = search.credit;
    is_found = machine_pattern_next (L, &search, &match);
  }
  offset += position > 0; /* as under semantics 5 */
  if (!is_found) {
    lua_pushnil (L);
    scanned = search.is_anchored ? 0 : (size_t)(search.end - search.subject);
  } else if (is_find) {
    scanned = (size_t)(match.whole.end - search.subject);
    lua_pushinteger (L, match.whole.start - search.subject + 1);
    lua_pushinteger (L, (lua_Integer)scanned);
    steps = machine_pattern_push (L, &search, &match, match.count);
    results = 2 + match.count;
  } else {
    results = match.count > 0 ? match.count : 1;
    steps = machine_pattern_push (L, &search, &match, results);
    steps += match_steps (&search, &match, offset, credit - search.credit);
  }
  steps += scan_steps (offset, scanned);
  machine_steps_take (L, search.dialect->steps,
                      steps + (uint64_t)results);
  return results;
}

static int search_find (lua_State *L) {
  return search_once (L, true);
}

static int search_match (lua_State *L) {
  return search_once (L, false);
}

static int next_match (lua_State *L) {
  struct pattern_search *search = lua_touserdata (L, ITERATOR_SEARCH);
  struct pattern_match match;
  int results = 0;
  if (machine_pattern_next (L, search, &match)) {
    results = match.count > 0 ? match.count : 1;
    (void)machine_pattern_push (L, search, &match, results);
  } else {
    search->from = search->end + 1; /* a further call searches nothing */
  }
  return results;
}

static int search_gmatch (lua_State *L) {
  struct pattern_search search;
  size_t offset = 0;
  machine_pattern_read (L, &search);
  if (LUA_VERSION_NUM >= 504) {
    offset = offset_of (&search, luaL_optinteger (L, 3, 0));
  }
  machine_pattern_begin (&search, offset, false);
  machine_steps_take (
    L, search.dialect->steps,
    1 + (uint64_t)(search.end - search.subject) / STEP_SCANNED_BYTES);
  lua_pushvalue (L, PATTERN_DIALECT);
  lua_pushvalue (L, PATTERN_GSUB);
  memcpy (lua_newuserdata (L, sizeof search), &search, sizeof search);
  lua_pushvalue (L, 1);
  lua_pushvalue (L, 2);
  lua_pushcclosure (L, next_match, 5);
  return 1;
}

int machine_atomic_is_gmatch (lua_State *L) {
  lua_pushboolean (L, lua_tocfunction (L, 1) == next_match);
  return 1;
}

static bool has_trait (lua_State *L, const char *name) {
  bool has;
  lua_getfield (L, 3, name);
  has = lua_toboolean (L, -1);
  lua_pop (L, 1);
  return has;
}

int machine_atomic_set_patterns (lua_State *L) {
  static const luaL_Reg functions[] = {
    { "find", search_find }, { "match", search_match },
    { "gmatch", search_gmatch }, { "gsub", machine_atomic_gsub }, { NULL, NULL }
  };
  struct pattern_dialect *dialect = lua_newuserdata (L, sizeof *dialect);
  dialect->machine = lua_touserdata (L, lua_upvalueindex (1));
  dialect->steps = &dialect->machine->steps;
  dialect->shortcuts = &dialect->machine->shortcuts;
  dialect->has_g = has_trait (L, "has_g");
  dialect->has_z = has_trait (L, "has_z");
  dialect->clamps_start = has_trait (L, "clamps_start");
  dialect->repeats_empty = has_trait (L, "repeats_empty");
  for (const luaL_Reg *one = functions; one->name != NULL; one++) {
    lua_pushvalue (L, -1);
    lua_pushvalue (L, 2);
    lua_getfield (L, 1, one->name);
    lua_pushcclosure (L, one->func, 3);
    lua_setfield (L, 1, one->name);
  }
  return 0;
}
