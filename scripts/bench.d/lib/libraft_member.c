/* SPDX-License-Identifier: MIT
**
** libraft_member ID DIR HOST OUTSTANDING SECONDS single|batch - one of three
** members that use Debian's libraft.
**
** libraft has no protocol for clients. So the member that is elected proposes
** the puts itself, prints puts per second and the median and 99th percentile of
** latency in milliseconds, and exits. The state is an array of values.
**
** With "single", each put has its own call of raft_apply. With "batch", one
** call proposes all outstanding puts, as luaraft's leader does. */

#include <raft.h>
#include <raft/uv.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEYS 10000
#define BYTES 256
#define PUTS_MAX 10000000
#define BATCH_MAX 1024

struct put {
  struct raft_apply request; /* must be first */
  uint64_t sent_ns;
};

static struct raft member;
static char values[KEYS][BYTES];
static double latencies_ms[PUTS_MAX];
static size_t sent, applied, timed;
static uint64_t started_ns;
static int outstanding, seconds;
static bool is_batched;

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
  applied++;
  return 0;
}

static int compare (const void *left, const void *right) {
  double a = *(const double *)left, b = *(const double *)right;
  return (a > b) - (a < b);
}

/* Notes a latency. When the time is over, prints the figures and exits. */
static void note (const struct put *put) {
  uint64_t now_ns = uv_hrtime ();
  double elapsed = (double)(now_ns - started_ns) / 1e9;
  latencies_ms[timed++] = (double)(now_ns - put->sent_ns) / 1e6;
  if (elapsed >= seconds || applied >= PUTS_MAX) {
    qsort (latencies_ms, timed, sizeof *latencies_ms, compare);
    (void)printf ("%f %f %f\n", (double)applied / elapsed,
                  latencies_ms[timed / 2], latencies_ms[timed * 99 / 100]);
    exit (0);
  }
}

static void on_applied (struct raft_apply *request, int status, void *result);

static void propose (struct put *put, int count) {
  struct raft_buffer commands[BATCH_MAX];
  for (int i = 0; i < count; i++, sent++) {
    commands[i].base = memset (allocate (BYTES), 'x', BYTES);
    commands[i].len = BYTES;
    memcpy (commands[i].base, &sent, sizeof sent);
  }
  put->sent_ns = uv_hrtime ();
  check (raft_apply (&member, &put->request, commands, (unsigned)count,
                     on_applied));
}

/* libraft calls this for the first put of a batch only. */
static void on_applied (struct raft_apply *request, int status, void *result) {
  struct put *put = (struct put *)(void *)request;
  (void)result;
  check (status);
  if (!is_batched) {
    note (put);
    propose (put, 1);
  }
}

static void maybe_propose_batch (uv_prepare_t *prepare) {
  static struct put batch;
  (void)prepare;
  if (applied == sent) {
    if (sent > 0) {
      note (&batch);
    }
    propose (&batch, outstanding);
  }
}

static void maybe_start (uv_timer_t *timer) {
  static uv_prepare_t prepare;
  if (raft_state (&member) != RAFT_LEADER) {
    return;
  }
  (void)uv_timer_stop (timer);
  started_ns = uv_hrtime ();
  if (is_batched) {
    (void)uv_prepare_init (timer->loop, &prepare);
    (void)uv_prepare_start (&prepare, maybe_propose_batch);
    return;
  }
  for (int i = 0; i < outstanding; i++) {
    propose (allocate (sizeof (struct put)), 1);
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
  raft_id own = count == 7 ? strtoul (words[1], NULL, 10) : 0;
  check (own >= 1 && own <= 3 ? 0 : RAFT_INVALID);
  outstanding = atoi (words[4]);
  seconds = atoi (words[5]);
  is_batched = strcmp (words[6], "batch") == 0;
  check (outstanding <= BATCH_MAX ? 0 : RAFT_INVALID);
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
