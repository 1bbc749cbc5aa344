/* SPDX-License-Identifier: MIT
**
** libraft_member ID DIR HOST OUTSTANDING SECONDS - one of three members that
** use Debian's libraft.
**
** libraft has no protocol for clients. So the member that is elected proposes
** the puts itself, prints puts per second and the median and 99th percentile of
** latency in milliseconds, and exits. The state is an array of values. */

#include <raft.h>
#include <raft/uv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEYS 10000
#define BYTES 256
#define PUTS_MAX 10000000

struct put {
  struct raft_apply request; /* must be first */
  uint64_t sent_ns;
};

static struct raft member;
static char values[KEYS][BYTES];
static double latencies_ms[PUTS_MAX];
static size_t sent, answered;
static uint64_t started_ns;
static int outstanding, seconds;

static void check (int status) {
  if (status != 0) {
    (void)fprintf (stderr, "libraft: %s\n", raft_strerror (status));
    exit (1);
  }
}

static void *allocate (size_t size) {
  void *block = raft_malloc (size);
  check (block == NULL ? RAFT_NOMEM : 0);
  return block;
}

static int apply (struct raft_fsm *fsm, const struct raft_buffer *command,
                  void **result) {
  size_t number;
  (void)fsm;
  memcpy (&number, command->base, sizeof number);
  *result = memcpy (values[number % KEYS], command->base, BYTES);
  return 0;
}

static int compare (const void *left, const void *right) {
  double a = *(const double *)left, b = *(const double *)right;
  return (a > b) - (a < b);
}

static void on_applied (struct raft_apply *request, int status, void *result);

static void propose (struct put *put) {
  struct raft_buffer command = { memset (allocate (BYTES), 'x', BYTES), BYTES };
  memcpy (command.base, &sent, sizeof sent);
  sent++;
  put->sent_ns = uv_hrtime ();
  check (raft_apply (&member, &put->request, &command, 1, on_applied));
}

static void on_applied (struct raft_apply *request, int status, void *result) {
  struct put *put = (struct put *)(void *)request;
  uint64_t now_ns = uv_hrtime ();
  double elapsed = (double)(now_ns - started_ns) / 1e9;
  (void)result;
  check (status);
  latencies_ms[answered++] = (double)(now_ns - put->sent_ns) / 1e6;
  if (elapsed < seconds && answered < PUTS_MAX) {
    propose (put);
    return;
  }
  qsort (latencies_ms, answered, sizeof *latencies_ms, compare);
  (void)printf ("%f %f %f\n", (double)answered / elapsed,
                latencies_ms[answered / 2], latencies_ms[answered * 99 / 100]);
  exit (0);
}

static void maybe_start (uv_timer_t *timer) {
  if (raft_state (&member) == RAFT_LEADER) {
    (void)uv_timer_stop (timer);
    started_ns = uv_hrtime ();
    for (int i = 0; i < outstanding; i++) {
      propose (allocate (sizeof (struct put)));
    }
  }
}

int main (int count, char **words) {
  static struct raft_fsm fsm = { .version = 1, .apply = apply };
  static struct raft_uv_transport transport;
  static struct raft_io io;
  struct raft_configuration configuration;
  uv_loop_t *loop = uv_default_loop ();
  uv_timer_t timer;
  char addresses[4][64];
  raft_id own = count == 6 ? strtoul (words[1], NULL, 10) : 0;
  check (own >= 1 && own <= 3 ? 0 : RAFT_INVALID);
  outstanding = atoi (words[4]);
  seconds = atoi (words[5]);
  raft_configuration_init (&configuration);
  for (unsigned id = 1; id <= 3; id++) {
    (void)snprintf (addresses[id], sizeof addresses[id], "%s:%u", words[3],
                    7400 + id);
    check (raft_configuration_add (&configuration, id, addresses[id],
                                   RAFT_VOTER));
  }
  check (raft_uv_tcp_init (&transport, loop));
  check (raft_uv_init (&io, loop, words[2], &transport));
  check (raft_init (&member, &io, &fsm, own, addresses[own]));
  check (raft_bootstrap (&member, &configuration));
  raft_set_snapshot_threshold (&member, 2 * PUTS_MAX); /* never */
  check (raft_start (&member));
  (void)uv_timer_init (loop, &timer);
  (void)uv_timer_start (&timer, maybe_start, 200, 200);
  return uv_run (loop, UV_RUN_DEFAULT);
}
