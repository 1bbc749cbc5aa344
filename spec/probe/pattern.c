/* SPDX-License-Identifier: MIT
**
** pattern.c - runs the matcher of atomic machines with or without shortcuts. */

#include <limits.h>

#include "bindings/machine/atomic/pattern.h"
#include "bindings/machine/atomic/shortcuts.h"
#include "bindings/machine/call/steps.h"

void raft_probe_pattern (lua_State *L);

static struct machine_steps steps;
static struct machine_shortcuts shortcuts;
static uint32_t hash;

static void note (int64_t number) {
  hash = (hash ^ (uint32_t)number) * 16777619u + 1;
}

static int find_all (lua_State *L) {
  struct pattern_search search;
  struct pattern_match match;
  machine_pattern_read (L, &search);
  machine_pattern_begin (&search, 0, true);
  while (machine_pattern_next (L, &search, &match)) {
    note (match.whole.start - search.subject);
    note (match.whole.end - search.subject);
    for (int i = 0; i < match.count; i++) {
      struct pattern_span span = match.captures[i];
      note (span.start - search.subject);
      note (span.end != NULL ? span.end - span.start : -1);
    }
    note (search.credit);
    note (steps.until_depth_check);
    if (search.is_anchored) {
      break;
    }
  }
  note (search.credit);
  return 0;
}

/* search_pattern (subject, pattern, steps, rows) finds all matches of a valid
** pattern, with memory for 'rows' rows of shortcuts. Returns a description of
** the matches and payments, and the number of rows that it has used. */
static int search_pattern (lua_State *L) {
  struct pattern_dialect dialect = { .steps = &steps, .shortcuts = &shortcuts };
  size_t row_bytes = (lua_rawlen (L, 1) + 1) * sizeof (struct shortcut);
  size_t taken
    = SHORTCUT_BYTES_MAX - (size_t)luaL_checkinteger (L, 4) * row_bytes;
  int status;
  shortcuts = (struct machine_shortcuts){ .bytes = taken };
  steps = (struct machine_steps){
    .is_counting = true, .allowed = (uint64_t)luaL_checkinteger (L, 3),
    .until_depth_check = INT_MAX, .has_raised = true };
  hash = 0;
  lua_settop (L, 2);
  lua_pushlightuserdata (L, &dialect);
  lua_pushcclosure (L, find_all, 1);
  lua_insert (L, 1);
  status = lua_pcall (L, 2, 0, 0);
  lua_pushfstring (L, "%s, %d steps in %d payments, hash %d",
                   status == LUA_OK ? "ok" : lua_tostring (L, -1),
                   (int)steps.used,
                   INT_MAX - steps.until_depth_check, (int)hash);
  lua_pushinteger (L, (lua_Integer)((shortcuts.bytes - taken) / row_bytes));
  machine_shortcuts_clear (&shortcuts);
  return 2;
}

void raft_probe_pattern (lua_State *L) {
  lua_pushcfunction (L, search_pattern);
  lua_setfield (L, -2, "search_pattern");
}
