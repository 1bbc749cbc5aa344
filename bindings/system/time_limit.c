/* SPDX-License-Identifier: MIT
**
** time_limit.c - ending the process when a user's code computes for too long.
**
** A Lua debug hook that counts instructions cannot stop a loop inside a C
** function, such as a string pattern with endless backtracking. So a timer
** signal interrupts the process, and ends it if a coroutine runs too long
** without yielding, or one call of a simulated state machine takes too long.
**
** There is no safe way to leave a C function from a signal handler. The handler
** can only exit the process. So the luaraft command enables this limit, but the
** library never does on its own. The timer counts processor time, so that
** neither a busy computer nor a waiting call is mistaken for a loop.
**
** This file uses static variables, because a signal handler has no context
** argument. */

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "bindings/system/time_limit.h"

#define TICKS 10 /* timer signals within the time limit */
#define WORDS_MAX 8192

/* Describes the user code that is being timed. turn.state is set to NULL while
** the other fields change, so that the signal handler never uses a half-written
** struct. */
static volatile struct timed_turn turn;
static volatile sig_atomic_t ticks; /* timer signals since timing began */
static double seconds;
static int descriptor;
static int exit_code;
static char before[WORDS_MAX];
static char after[WORDS_MAX];

bool binding_find_user_line (lua_State *L, const char *prefix,
                             lua_Debug *at) {
  for (int level = 0; lua_getstack (L, level, at); level++) {
    (void)lua_getinfo (L, "Sl", at);
    if (at->currentline > 0
        && strncmp (at->source, prefix, strlen (prefix)) != 0) {
      return true;
    }
  }
  return false;
}

/* Reports the exceeded time limit with a single write(), and exits. 'place' is
** "file:line: " or empty. Its quotes and backslashes are replaced, because the
** message may be part of a JSON string. */
static void exit_with (char *place) {
  char text[2 * WORDS_MAX + 512];
  int size;
  for (char *one = place; *one != '\0'; one++) {
    *one = *one == '"' || *one == '\\' ? '?' : *one;
  }
  size = snprintf (text, sizeof text, "%s%smore than %g s of computing "
                   "without waiting for anything: a call without end?%s",
                   before, place, seconds * turn.patience, after);
  if (write (descriptor, text, (size_t)size) < 0) {
    _exit (exit_code);
  }
  _exit (exit_code);
}

static void on_fault (int number) {
  char nowhere[] = "";
  (void)number;
  exit_with (nowhere);
}

static void end_process (lua_State *L) {
  char place[LUA_IDSIZE + 16] = "";
  lua_Debug at;
  if (binding_find_user_line (L, turn.ours, &at)) {
    (void)snprintf (place, sizeof place, "%s:%d: ", at.short_src,
                    at.currentline);
  }
  exit_with (place);
}

/* Makes Lua's debug hook run at the next instruction, where the hook notices
** that the time is up. If the code is stuck in a C function, there is no next
** instruction, so the hook does not run. */
static void hook_every_instruction (lua_State *L) {
  lua_sethook (L, lua_gethook (L), lua_gethookmask (L), 1);
}

/* Handles the timer signal. When the time is up, the debug hook gets one more
** timer period to end the process. If that does not happen, the code is stuck
** in a C function. The Lua stack is then not changing, so this handler reads
** the line number from that stack and exits. If reading the stack crashes, a
** SIGSEGV handler writes the message without a line number. */
static void on_tick (int number) {
  lua_State *L = turn.state != NULL ? *turn.state : NULL;
  int ticks_max = turn.patience * TICKS;
  (void)number;
  if (L == NULL) {
    return;
  }
  ticks = ticks + 1;
  if (ticks == ticks_max + 1) {
    hook_every_instruction (L);
  } else if (ticks > ticks_max + 1) {
    (void)signal (SIGSEGV, on_fault);
    end_process (L);
  }
}

void binding_time_limit_check (lua_State *L) {
  if (ticks > turn.patience * TICKS) {
    end_process (L);
  }
}

struct timed_turn binding_time_limit_begin (struct timed_turn next) {
  struct timed_turn outer = turn;
  turn.state = NULL;
  ticks = 0;
  turn.ours = next.ours;
  turn.patience = next.patience;
  turn.state = next.state;
  return outer;
}

static int patience (lua_State *L) {
  struct itimerval clock;
  struct sigaction action;
  double step;
  memset (&clock, 0, sizeof clock);
  memset (&action, 0, sizeof action);
  (void)sigemptyset (&action.sa_mask);
  seconds = luaL_checknumber (L, 1);
  step = seconds / TICKS;
  clock.it_interval.tv_sec = (time_t)step;
  clock.it_interval.tv_usec = (suseconds_t)((step - (double)(time_t)step)
                                            * 1e6);
  clock.it_value = clock.it_interval;
  action.sa_handler = seconds > 0 ? on_tick : SIG_IGN;
  action.sa_flags = SA_RESTART;
  (void)sigaction (SIGVTALRM, &action, NULL);
  (void)setitimer (ITIMER_VIRTUAL, &clock, NULL);
  return 0;
}

static int last_words (lua_State *L) {
  const char *first = luaL_checkstring (L, 3);
  const char *last = luaL_checkstring (L, 4);
  descriptor = (int)luaL_checkinteger (L, 1);
  exit_code = (int)luaL_checkinteger (L, 2);
  (void)snprintf (before, sizeof before, "%s", first);
  (void)snprintf (after, sizeof after, "%s", last);
  return 0;
}

void binding_time_limit_open (lua_State *L) {
  lua_pushcfunction (L, patience);
  lua_setfield (L, -2, "patience");
  lua_pushcfunction (L, last_words);
  lua_setfield (L, -2, "last_words");
}
