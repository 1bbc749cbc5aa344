/* SPDX-License-Identifier: MIT
**
** pages.c - renders the pages that a member serves over HTTP. The module
** raft.internal.member.node.pages runs in a separate Lua state, so rendering
** needs neither the host program's thread nor the machine's thread. That Lua
** state is created when the first page is requested. */

#include <lualib.h>
#include <stdlib.h>

#include "bindings/node/node.h"
#include "bindings/value/value.h"
#include "replica/privacy.h"

#define PAGES_MODULE "raft.internal.member.node.pages"

struct lua_pages {
  struct real_pages port; /* must be first */
  lua_State *L;
  struct raft_buffer settings; /* an encoded table with Lua's search paths */
  const char *name;            /* name of the page being made */
  struct raft_buffer *bytes;
};

static void push_decoded (lua_State *L, const struct raft_buffer *bytes) {
  struct raft_detail why = { "" };
  if (binding_value_decode (L, bytes->data, bytes->size, &why) != RAFT_OK) {
    luaL_error (L, "%s", why.text);
  }
}

static int prepare_pages (lua_State *L) {
  struct lua_pages *pages = lua_touserdata (L, 1);
  binding_open_libraries (L);
  lua_newtable (L);
  binding_value_open (L);
  push_decoded (L, &pages->settings);
  lua_getglobal (L, "package");
  lua_getfield (L, -2, "path");
  lua_setfield (L, -2, "path");
  lua_getfield (L, -2, "cpath");
  lua_setfield (L, -2, "cpath");
  return 0;
}

/* Calls the Lua function that renders the requested page. pages->bytes holds
** the member's encoded status and events, and is replaced by the page's
** text. */
static int make_page (lua_State *L) {
  struct lua_pages *pages = lua_touserdata (L, 1);
  const char *text;
  size_t size;
  lua_getglobal (L, "require");
  lua_pushliteral (L, PAGES_MODULE);
  lua_call (L, 1, 1);
  lua_getfield (L, -1, pages->name);
  push_decoded (L, pages->bytes);
  push_decoded (L, &pages->settings);
  lua_call (L, 2, 1);
  text = luaL_checklstring (L, -1, &size);
  pages->bytes->size = 0;
  return raft_buffer_append (pages->bytes, text, size) == RAFT_OK
           ? 0 : luaL_error (L, "out of memory");
}

static bool call_protected (struct lua_pages *pages, lua_CFunction function) {
#if LUA_VERSION_NUM < 502
  return lua_cpcall (pages->L, function, pages) == 0;
#else
  lua_pushcfunction (pages->L, function);
  lua_pushlightuserdata (pages->L, pages);
  return lua_pcall (pages->L, 1, 0, 0) == LUA_OK;
#endif
}

static int render_in_lua (struct real_pages *port, const char *name,
                          struct raft_buffer *bytes, struct raft_detail *why) {
  struct lua_pages *pages = (struct lua_pages *)port;
  bool is_new = pages->L == NULL;
  if (is_new && (pages->L = luaL_newstate ()) == NULL) {
    return raft_fail (why, RAFT_ENOMEM, "out of memory");
  }
  pages->name = name;
  pages->bytes = bytes;
  if ((!is_new || call_protected (pages, prepare_pages))
      && call_protected (pages, make_page)) {
    return RAFT_OK;
  }
  (void)raft_fail (why, RAFT_EPANIC, "%s",
                   lua_type (pages->L, -1) == LUA_TSTRING
                     ? lua_tostring (pages->L, -1) : "an error without text");
  lua_close (pages->L);
  pages->L = NULL;
  return RAFT_EPANIC;
}

static void free_pages (struct real_pages *port) {
  struct lua_pages *pages = (struct lua_pages *)port;
  if (pages->L != NULL) {
    lua_close (pages->L);
  }
  raft_buffer_free (&pages->settings);
  free (pages);
}

void binding_node_pages (lua_State *L, int index, struct real_pages **port) {
  struct lua_pages *pages = calloc (1, sizeof *pages);
  struct raft_detail why = { "out of memory" };
  if (pages != NULL) {
    pages->port.render = render_in_lua;
    pages->port.free = free_pages;
    raft_buffer_init (&pages->settings, &raft_memory_plain);
    *port = &pages->port;
  }
  if (pages == NULL
      || binding_value_encode (L, index, &pages->settings, &why) != RAFT_OK) {
    luaL_error (L, "option pages: %s", why.text);
  }
}

int binding_node_public_status (lua_State *L) {
  struct raft_detail why = { "" };
  struct raft_buffer *whole = binding_buffer_push (L);
  struct raft_buffer *shown = binding_buffer_push (L);
  int status = binding_value_encode (L, 1, whole, &why);
  if (status == RAFT_OK) {
    status = replica_privacy_status (
      (struct wire_view){ whole->data, whole->size }, shown);
  }
  if (status != RAFT_OK) {
    return binding_push_failure (L, status, &why);
  }
  push_decoded (L, shown);
  return 1;
}
