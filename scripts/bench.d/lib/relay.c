/* SPDX-License-Identifier: MIT
**
** relay DIR OUTSTANDING SECONDS - a baseline that makes only the system calls
** that a replicated put needs.
**
**   client ─► leader ─┬─► follower: write, sync ─┐ the first answer
**                     ├─► follower: write, sync ─┤
**                     └── leader:   write, sync ─┴─► client
**
** Four processes pass one batch of OUTSTANDING puts around over TCP. Nothing is
** encoded, checked or applied, so the rate shows what the disk and the kernel
** of this computer allow. The client prints puts per second and the median and
** 99th percentile of latency in milliseconds. */

#define _GNU_SOURCE

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#define PUT_BYTES 256
#define LOG_BYTES (16 * 1024 * 1024) /* writes wrap around at this size */
#define ROUNDS_MAX 1000000

static char batch[1024 * PUT_BYTES];
static ssize_t batch_bytes;

static void check (bool is_ok) {
  if (!is_ok) {
    perror ("relay");
    exit (1);
  }
}

static double now_ms (void) {
  struct timespec time;
  check (clock_gettime (CLOCK_MONOTONIC, &time) == 0);
  return (double)time.tv_sec * 1e3 + (double)time.tv_nsec / 1e6;
}

static void transmit (int to, ssize_t size) {
  check (write (to, batch, (size_t)size) == size);
}

/* Ends this process if the other process has closed the connection. */
static void receive (int from, ssize_t size) {
  if (recv (from, batch, (size_t)size, MSG_WAITALL) != size) {
    exit (1);
  }
}

/* The file is filled in advance, so that syncs need not allocate blocks. */
static int open_log (void) {
  int log = open (".", O_TMPFILE | O_WRONLY, 0600);
  for (int size = 0; size < LOG_BYTES; size += 4096) {
    transmit (log, 4096);
  }
  check (fdatasync (log) == 0);
  return log;
}

static void store (int log, long round) {
  off_t offset = round % (LOG_BYTES / batch_bytes) * batch_bytes;
  check (pwrite (log, batch, (size_t)batch_bytes, offset) == batch_bytes
         && fdatasync (log) == 0);
}

/* Runs 'body' in a new process, and returns the connection to that process
** when it is ready. The process is killed when its parent ends. */
static int spawn (void (*body) (int parent)) {
  struct sockaddr_in address
    = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
  socklen_t size = sizeof address;
  int listener = socket (AF_INET, SOCK_STREAM, 0), yes = 1;
  int own = socket (AF_INET, SOCK_STREAM, 0);
  pid_t child;
  check (setsockopt (listener, SOL_TCP, TCP_NODELAY, &yes, sizeof yes) == 0
         && setsockopt (own, SOL_TCP, TCP_NODELAY, &yes, sizeof yes) == 0
         && bind (listener, &address, size) == 0 && listen (listener, 1) == 0
         && getsockname (listener, &address, &size) == 0
         && connect (own, &address, size) == 0);
  child = fork ();
  if (child == 0) {
    check (prctl (PR_SET_PDEATHSIG, SIGKILL) == 0);
    body (accept (listener, NULL, NULL));
  }
  check (child > 0 && close (listener) == 0);
  receive (own, 1);
  return own;
}

static void follow (int leader) {
  int log = open_log ();
  for (long round = 0;; round++) {
    transmit (leader, 1);
    receive (leader, batch_bytes);
    store (log, round);
  }
}

static void lead (int client) {
  struct pollfd followers[2] = { { .fd = spawn (follow), .events = POLLIN },
                                 { .fd = spawn (follow), .events = POLLIN } };
  long stored[2] = { 0, 0 }; /* batches that each follower has confirmed */
  int log = open_log ();
  for (long round = 0;; round++) {
    transmit (client, 1);
    receive (client, batch_bytes);
    transmit (followers[0].fd, batch_bytes);
    transmit (followers[1].fd, batch_bytes);
    store (log, round);
    while (stored[0] <= round && stored[1] <= round) {
      check (poll (followers, 2, -1) > 0);
      for (int i = 0; i < 2; i++) {
        if (followers[i].revents != 0) {
          receive (followers[i].fd, 1);
          stored[i]++;
        }
      }
    }
  }
}

static int compare (const void *left, const void *right) {
  double a = *(const double *)left, b = *(const double *)right;
  return (a > b) - (a < b);
}

int main (int count, char **arguments) {
  static double latencies_ms[ROUNDS_MAX];
  size_t rounds = 0;
  double started, at;
  int leader;
  check (count == 4 && chdir (arguments[1]) == 0);
  batch_bytes = strtol (arguments[2], NULL, 10) * PUT_BYTES;
  check (batch_bytes > 0 && (size_t)batch_bytes <= sizeof batch);
  leader = spawn (lead);
  at = started = now_ms ();
  for (double end = started + strtod (arguments[3], NULL) * 1e3;
       at < end && rounds < ROUNDS_MAX; at += latencies_ms[rounds++]) {
    transmit (leader, batch_bytes);
    receive (leader, 1);
    latencies_ms[rounds] = now_ms () - at;
  }
  qsort (latencies_ms, rounds, sizeof *latencies_ms, compare);
  (void)printf ("%f %f %f\n", (double)rounds * (double)batch_bytes / PUT_BYTES
                  / (at - started) * 1e3,
                latencies_ms[rounds / 2], latencies_ms[rounds * 99 / 100]);
  return 0;
}
