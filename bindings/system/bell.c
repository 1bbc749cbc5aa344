/* SPDX-License-Identifier: MIT
**
** bell.c - a descriptor that Lua code can make readable. */

#include "bindings/system/bell.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/error.h"
#include "uv/fork.h"

#define BELL "raft.bell"

struct bell {
  int event; /* an eventfd; -1: closed */
  int set;   /* an epoll set of 'event' and another descriptor, or -1 */
  unsigned generation;
};

/* Returns argument 1. A child of fork forgets the descriptors, because a daemon
** may have other files under their numbers. */
static struct bell *check_bell (lua_State *L) {
  struct bell *bell = luaL_checkudata (L, 1, BELL);
  if (real_fork_is_inherited (bell->generation)) {
    bell->event = bell->set = -1;
  }
  return bell;
}

static void close_bell (struct bell *bell) {
  if (bell->set >= 0) {
    (void)close (bell->set);
  }
  if (bell->event >= 0) {
    (void)close (bell->event);
  }
  bell->event = bell->set = -1;
}

static int bell_close (lua_State *L) {
  close_bell (check_bell (L));
  return 0;
}

static int bell_fd (lua_State *L) {
  const struct bell *bell = check_bell (L);
  if (bell->event < 0) {
    lua_pushnil (L);
  } else {
    lua_pushinteger (L, bell->set >= 0 ? bell->set : bell->event);
  }
  return 1;
}

static int bell_ring (lua_State *L) {
  (void)eventfd_write (check_bell (L)->event, 1);
  return 0;
}

static int bell_clear (lua_State *L) {
  eventfd_t rings;
  (void)eventfd_read (check_bell (L)->event, &rings);
  return 0;
}

static bool add (int set, int descriptor) {
  struct epoll_event readable = { .events = EPOLLIN };
  return epoll_ctl (set, EPOLL_CTL_ADD, descriptor, &readable) == 0;
}

static int bell_new (lua_State *L) {
  int other = (int)luaL_optinteger (L, 1, -1);
  struct bell *bell = lua_newuserdata (L, sizeof *bell);
  *bell = (struct bell){ .event = -1, .set = -1 };
  luaL_getmetatable (L, BELL);
  lua_setmetatable (L, -2);
  if (real_fork_watch (&bell->generation) == RAFT_OK) {
    bell->event = eventfd (0, EFD_CLOEXEC | EFD_NONBLOCK);
  }
  if (bell->event >= 0 && other >= 0) {
    bell->set = epoll_create1 (EPOLL_CLOEXEC);
    if (!add (bell->set, bell->event) || !add (bell->set, other)) {
      close_bell (bell);
    }
  }
  if (bell->event < 0) {
    lua_pushnil (L);
  }
  return 1;
}

static const luaL_Reg METHODS[] = {
  { "clear", bell_clear }, { "close", bell_close },
  { "fd", bell_fd },       { "ring", bell_ring },
  { NULL, NULL },
};

void binding_bell_open (lua_State *L) {
  if (luaL_newmetatable (L, BELL)) {
    luaL_newlib (L, METHODS);
    lua_setfield (L, -2, "__index");
    lua_pushcfunction (L, bell_close);
    lua_setfield (L, -2, "__gc");
  }
  lua_pop (L, 1);
  lua_pushcfunction (L, bell_new);
  lua_setfield (L, -2, "bell");
}
