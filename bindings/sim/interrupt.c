/* SPDX-License-Identifier: MIT
**
** interrupt.c - handles Ctrl-C while the luaraft command runs a simulation.
**
** The standalone Lua interpreter handles SIGINT by setting a debug hook. That
** does not work for scenarios, which run in coroutines with hooks of their own.
** So here a signal sets a flag, and the luaraft command reads that flag between
** simulated events. The flag is a static variable, because a signal handler has
** no context argument.
**
** The third signal kills the process at once. The second does not, because some
** programs signal both a process and its group, so one stop request can arrive
** twice. sim_interrupt (false) restores the former signal handlers. */

#include <signal.h>
#include <string.h>

#include "bindings/sim/sim.h"

#define SIGNALS_TO_KILL 3 /* number of signals that end the process */

static volatile sig_atomic_t interrupted;
static bool has_others; /* SIGTERM and SIGHUP set the flag, too */
static struct sigaction before;
static struct sigaction before_term;
static struct sigaction before_hup;

static void on_interrupt (int number) {
  interrupted = interrupted + 1;
  if (interrupted >= SIGNALS_TO_KILL) {
    (void)signal (number, SIG_DFL);
    (void)raise (number); /* delivered when this handler has returned */
  }
}

/* The handler is installed without SA_RESTART, so that a signal also interrupts
** a blocking read from another process. */
int binding_sim_interrupt (lua_State *L) {
  struct sigaction action;
  if (!lua_toboolean (L, 1)) {
    (void)sigaction (SIGINT, &before, NULL);
    interrupted = 0;
    if (has_others) {
      (void)sigaction (SIGTERM, &before_term, NULL);
      (void)sigaction (SIGHUP, &before_hup, NULL);
      has_others = false;
    }
    return 0;
  }
  memset (&action, 0, sizeof action);
  (void)sigemptyset (&action.sa_mask);
  action.sa_handler = on_interrupt;
  interrupted = 0;
  (void)sigaction (SIGINT, &action, &before);
  has_others = lua_toboolean (L, 2) != 0;
  if (has_others) {
    (void)sigaction (SIGTERM, &action, &before_term);
    (void)sigaction (SIGHUP, NULL, &before_hup);
    if (before_hup.sa_handler != SIG_IGN) { /* nohup ignores this signal */
      (void)sigaction (SIGHUP, &action, NULL);
    }
  }
  return 0;
}

bool binding_sim_is_interrupted (void) {
  return interrupted != 0;
}

int binding_sim_interrupted (lua_State *L) {
  lua_pushboolean (L, binding_sim_is_interrupted ());
  return 1;
}
