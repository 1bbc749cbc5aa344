/* SPDX-License-Identifier: MIT
**
** foreground.c - the terminal, the guard and the signals of a user's command.
**
** This file uses static variables, because a signal handler has no context
** argument. */

#include "bindings/system/foreground.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CAUGHT 6

static const int caught_numbers[CAUGHT]
  = { SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2 };
static const char *const caught_names[CAUGHT]
  = { "INT", "TERM", "HUP", "QUIT", "USR1", "USR2" };
static volatile sig_atomic_t has_arrived[CAUGHT];
static bool is_catching;

void foreground_take_terminal (void) {
  void (*before) (int) = signal (SIGTTOU, SIG_IGN);
  (void)tcsetpgrp (STDIN_FILENO, getpgrp ());
  (void)signal (SIGTTOU, before);
}

void foreground_ignore_stops (void) {
  (void)signal (SIGTSTP, SIG_IGN);
  (void)signal (SIGTTIN, SIG_IGN);
  (void)signal (SIGTTOU, SIG_IGN);
}

/* The guard must outlast the signals that its group receives. */
static void run_guard (const int link[2], int unused) {
  sigset_t all;
  char byte;
  (void)sigfillset (&all);
  (void)sigprocmask (SIG_SETMASK, &all, NULL);
  (void)close (link[0]);
  (void)close (unused);
  while (read (link[1], &byte, 1) < 0 && errno == EINTR) {
  }
  (void)kill (0, SIGKILL);
  _exit (0);
}

/* Forks twice, so that the command has no child that it did not start. */
bool foreground_guard (const int link[2], int unused) {
  int status = 0;
  pid_t middle = fork ();
  if (middle == 0) {
    pid_t guard = fork ();
    if (guard == 0) {
      run_guard (link, unused);
    }
    _exit (guard < 0);
  }
  while (middle > 0 && waitpid (middle, &status, 0) < 0 && errno == EINTR) {
  }
  if (status != 0) {
    errno = EAGAIN;
  }
  return middle > 0 && status == 0;
}

static void on_signal (int number) {
  for (int i = 0; i < CAUGHT; i++) {
    if (caught_numbers[i] == number) {
      has_arrived[i] = 1;
    }
  }
}

static void catch_signals (void) {
  struct sigaction action, before;
  memset (&action, 0, sizeof action);
  (void)sigemptyset (&action.sa_mask);
  action.sa_handler = on_signal;
  action.sa_flags = SA_RESTART;
  for (int i = 0; i < CAUGHT; i++) {
    if (sigaction (caught_numbers[i], NULL, &before) == 0
        && before.sa_handler != SIG_IGN) {
      (void)sigaction (caught_numbers[i], &action, NULL);
    }
  }
  is_catching = true;
}

int foreground_take_signal (lua_State *L) {
  if (!is_catching) {
    catch_signals ();
  }
  for (int i = 0; i < CAUGHT; i++) {
    if (has_arrived[i]) {
      has_arrived[i] = 0;
      lua_pushstring (L, caught_names[i]);
      lua_pushinteger (L, caught_numbers[i]);
      return 2;
    }
  }
  return 0;
}
