/* SPDX-License-Identifier: MIT
**
** wakeup_fd.c - a descriptor that Lua code can make readable. */

#include "bindings/system/wakeup_fd.h"

#include <unistd.h>

#include "base/error.h"
#include "bindings/value/field.h"
#include "os/os.h"
#include "uv/fork.h"

#if OS_HAS_EPOLL
#include <sys/eventfd.h>
#else
#include <uv.h>
#endif

#define WAKEUP_FD "raft.wakeup_fd"

struct wakeup_fd {
  int event;  /* an eventfd, or a pipe; -1: closed */
  int writer; /* the same eventfd, or the other end of the pipe */
  int set;    /* readable while 'event' or another descriptor is, or -1 */
  unsigned generation;
};

/* Returns argument 1. A child of fork forgets the descriptors, because a daemon
** may have other files under their numbers. */
static struct wakeup_fd *check_wakeup_fd (lua_State *L) {
  struct wakeup_fd *wakeup = luaL_checkudata (L, 1, WAKEUP_FD);
  if (real_fork_is_inherited (wakeup->generation)) {
    wakeup->event = wakeup->writer = wakeup->set = -1;
  }
  return wakeup;
}

static void close_wakeup_fd (struct wakeup_fd *wakeup) {
  if (wakeup->set >= 0) {
    (void)close (wakeup->set);
  }
  if (wakeup->writer != wakeup->event) {
    (void)close (wakeup->writer);
  }
  if (wakeup->event >= 0) {
    (void)close (wakeup->event);
  }
  wakeup->event = wakeup->writer = wakeup->set = -1;
}

static int wakeup_fd_close (lua_State *L) {
  close_wakeup_fd (check_wakeup_fd (L));
  return 0;
}

static int wakeup_fd_fd (lua_State *L) {
  const struct wakeup_fd *wakeup = check_wakeup_fd (L);
  if (wakeup->event < 0) {
    lua_pushnil (L);
  } else {
    lua_pushinteger (L, wakeup->set >= 0 ? wakeup->set : wakeup->event);
  }
  return 1;
}

static int wakeup_fd_signal (lua_State *L) {
  const uint64_t one = 1;
  (void)!write (check_wakeup_fd (L)->writer, &one, sizeof one);
  return 0;
}

static int wakeup_fd_clear (lua_State *L) {
  char signals[256];
  while (read (check_wakeup_fd (L)->event, signals, sizeof signals)
         == sizeof signals) {
  }
  return 0;
}

static void open_wakeup_fd (struct wakeup_fd *wakeup) {
#if OS_HAS_EPOLL
  wakeup->event = wakeup->writer = eventfd (0, EFD_CLOEXEC | EFD_NONBLOCK);
#else
  int ends[2];
  if (uv_pipe (ends, UV_NONBLOCK_PIPE, UV_NONBLOCK_PIPE) == 0) {
    wakeup->event = ends[0];
    wakeup->writer = ends[1];
  }
#endif
}

static int wakeup_fd_new (lua_State *L) {
  int other = (int)luaL_optinteger (L, 1, -1);
  struct wakeup_fd *wakeup = lua_newuserdata (L, sizeof *wakeup);
  *wakeup = (struct wakeup_fd){ .event = -1, .writer = -1, .set = -1 };
  luaL_getmetatable (L, WAKEUP_FD);
  lua_setmetatable (L, -2);
  if (real_fork_watch (&wakeup->generation) == RAFT_OK) {
    open_wakeup_fd (wakeup);
  }
  if (wakeup->event >= 0 && other >= 0) {
    wakeup->set = os_either_readable (wakeup->event, other);
    if (wakeup->set < 0) {
      close_wakeup_fd (wakeup);
    }
  }
  if (wakeup->event < 0) {
    lua_pushnil (L);
  }
  return 1;
}

static const luaL_Reg METHODS[] = {
  { "clear", wakeup_fd_clear }, { "close", wakeup_fd_close },
  { "fd", wakeup_fd_fd },       { "signal", wakeup_fd_signal },
  { NULL, NULL },
};

void binding_wakeup_fd_open (lua_State *L) {
  binding_define_class (L, WAKEUP_FD, METHODS, wakeup_fd_close);
  field_set_function (L, "wakeup_fd", wakeup_fd_new);
}
