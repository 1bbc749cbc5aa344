/* SPDX-License-Identifier: MIT
**
** tree.c - lets specs test the B-tree behind a machine's compact maps, while
** allocations fail. */

#include "bindings/compat.h"
#include "bindings/machine/compact/node.h"
#include "bindings/machine/compact/range.h"

struct run {
  struct raft_arena arena;
  struct tree tree;
  struct tree_reader reader;
  lua_Integer failures;
};

void raft_probe_tree (lua_State *L);

static void push_view (lua_State *L, struct wire_view view) {
  lua_pushlstring (L, (const char *)view.data, view.size);
}

static struct wire_view view_at (lua_State *L, int index) {
  struct wire_view view;
  view.data = (const uint8_t *)luaL_optlstring (L, index, NULL, &view.size);
  return view;
}

/* Pushes value and key, or two nils. */
static int push_record (lua_State *L, const struct tree_record *record) {
  if (record != NULL) {
    push_view (L, tree_record_value (record));
    push_view (L, tree_record_key (record));
  } else {
    lua_settop (L, lua_gettop (L) + 2);
  }
  return 2;
}

/* set (key, value or nil, is_shared) returns the old value. Retries until the
** change succeeds, making the nth allocation fail in attempt n. */
static int set (lua_State *L) {
  struct run *run = lua_touserdata (L, 1);
  struct wire_view key = view_at (L, 2), value = view_at (L, 3);
  struct tree_record *old;
  for (uint64_t nth = 1;; nth++) {
    /* With is_shared, copy the tree before each attempt, so that every attempt
    ** has to duplicate the shared nodes. */
    struct tree before = lua_toboolean (L, 4) ? tree_copy (&run->tree)
                                              : (struct tree){ 0 };
    struct tree_place place;
    int status;
    (void)tree_locate (&run->tree, key, &place);
    run->arena.fail_at = run->arena.calls + nth;
    run->arena.fail_count = 1;
    status = value.data != NULL ? tree_put (&run->tree, place, key, value, &old)
                                : tree_remove (&run->tree, key, &old);
    tree_clear (&before);
    if (status == RAFT_OK) {
      break;
    }
    run->failures++;
  }
  (void)push_record (L, old);
  tree_record_release (&run->arena.memory, old);
  return 2;
}

/* build (keys, nth) replaces the tree by one of these ascending keys, each with
** itself as its value. Returns false if the nth allocation has failed. */
static int build (lua_State *L) {
  struct run *run = lua_touserdata (L, 1);
  struct tree_builder builder = { .tree = &run->tree };
  tree_clear (&run->tree);
  run->arena.fail_at = run->arena.calls + (uint64_t)luaL_checkinteger (L, 3);
  run->arena.fail_count = 1;
  for (int at = 1; at <= (int)lua_rawlen (L, 2); at++) {
    lua_rawgeti (L, 2, at);
    if (tree_builder_add (&builder, view_at (L, -1), view_at (L, -1))
        != RAFT_OK) {
      tree_clear (&run->tree);
      lua_pushboolean (L, false);
      return 1;
    }
    lua_pop (L, 1);
  }
  tree_builder_finish (&builder);
  lua_pushboolean (L, true);
  return 1;
}

static int find (lua_State *L) {
  struct run *run = lua_touserdata (L, 1);
  return push_record (L, tree_find (&run->tree, view_at (L, 2)));
}

static int after (lua_State *L) {
  struct run *run = lua_touserdata (L, 1);
  struct wire_view key = view_at (L, 2);
  return push_record (L, tree_after (&run->tree, key.data ? &key : NULL));
}

/* count (low, high) */
static int count (lua_State *L) {
  struct run *run = lua_touserdata (L, 1);
  struct tree_range range = { view_at (L, 2), view_at (L, 3), false };
  lua_pushinteger (L, tree_range_count (&run->tree, &range));
  return 1;
}

/* freeze (): replaces the copy of the tree that read () iterates over with a
** fresh copy. */
static int freeze (lua_State *L) {
  struct run *run = lua_touserdata (L, 1);
  struct tree copy = tree_copy (&run->tree);
  tree_reader_close (&run->reader);
  tree_reader_open (&run->reader, &copy);
  return 0;
}

static int read_next (lua_State *L) {
  struct run *run = lua_touserdata (L, 1);
  struct tree_record *record = tree_reader_next (&run->reader);
  (void)push_record (L, record);
  tree_record_release (&run->arena.memory, record);
  return 2;
}

/* Returns the height of a subtree. Raises an error if its leaves differ in
** depth, or if a node has too few records. */
static int height_of (lua_State *L, const struct tree_node *node,
                      unsigned fewest) {
  int height = 0;
  for (unsigned at = 0; node != NULL && at <= node->count; at++) {
    int here = 1 + height_of (L, tree_node_child (node, at), NODE_MIN);
    if (node->count < fewest || (at > 0 && here != height)) {
      return luaL_error (L, "the tree is not balanced");
    }
    height = here;
  }
  return height;
}

/* status () returns the number of keys, the height, the allocated bytes that
** the tree does not account for, and the number of failed attempts. */
static int status (lua_State *L) {
  struct run *run = lua_touserdata (L, 1);
  lua_pushinteger (L, run->tree.count);
  lua_pushinteger (L, height_of (L, run->tree.root, 1));
  lua_pushinteger (L, (lua_Integer)(run->arena.bytes - run->tree.bytes));
  lua_pushinteger (L, run->failures);
  return 4;
}

static int release (lua_State *L) {
  raft_arena_clear (&((struct run *)lua_touserdata (L, 1))->arena);
  return 0;
}

static int new_tree (lua_State *L) {
  static const luaL_Reg methods[] = {
    { "set", set }, { "find", find }, { "after", after }, { "freeze", freeze },
    { "read", read_next }, { "status", status }, { "__gc", release },
    { "build", build }, { "count", count }, { NULL, NULL }
  };
  struct run *run = memset (lua_newuserdata (L, sizeof *run), 0, sizeof *run);
  raft_arena_init (&run->arena);
  run->tree.memory = &run->arena.memory;
  luaL_newlib (L, methods);
  lua_pushvalue (L, -1);
  lua_setfield (L, -2, "__index");
  lua_setmetatable (L, -2);
  return 1;
}

void raft_probe_tree (lua_State *L) {
  lua_pushcfunction (L, new_tree);
  lua_setfield (L, -2, "tree");
}
