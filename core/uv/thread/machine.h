/* SPDX-License-Identifier: MIT
**
** machine.h - runs the state machine on its own thread.
**
** An apply that takes seconds, or a full garbage collection in the machine,
** therefore never delays a heartbeat. Short applies and queries run on the
** event loop's thread instead, to save the thread switches (uv/runner.h). */

#ifndef RAFT_UV_THREAD_MACHINE_H
#define RAFT_UV_THREAD_MACHINE_H

#include "base/duration.h"
#include "base/error.h"
#include "port/machine.h"
#include "uv/thread/worker.h"

/* How much CPU time a thread had used at some moment. */
struct real_cpu_sample {
  pthread_t thread;
  uint64_t at_ns;
  uint64_t used_ns;
};

struct real_apply {
  struct port_machine port; /* must be first */
  struct real_worker worker;
  struct machine *machine;  /* owned after a successful start */
  /* How long batches of entries took to apply. Only the loop's thread uses this
  ** field. */
  struct raft_durations took;
  raft_time batch_us;       /* duration of the current batch */
  struct real_cpu_sample cpu; /* shortly before the running query */
  /* The job of real_apply_report, and its result. */
  struct machine_request report_job;
  struct machine_report report;
  raft_time report_us;      /* each such job adds its duration */
  _Atomic bool is_full;     /* after the latest job */
  _Atomic bool is_interruptible; /* the running request is */
  struct machine_place place; /* where real_apply_interrupt found the machine */
  unsigned stalled_checks;    /* checks that found the running call stalled */
  void *owner;
  /* Called on the event loop's thread for each finished request. The code that
  ** starts the machine's thread sets this callback, which must call
  ** request->done, and catch any assertion that fails in that call
  ** (base/panic.h). */
  void (*complete) (void *owner, struct machine_request *request);
};

/* Starts the thread. The caller has set 'machine', 'owner' and 'complete'.
** After an error the machine still belongs to the caller.
** Errors: RAFT_ENOMEM. */
int real_apply_start (struct real_apply *apply, uv_loop_t *loop);

/* Has the machine fill in apply->report after the requests submitted so far.
** 'done' is then called as for a request, whose owner is apply->owner. Only one
** report may be pending. */
void real_apply_report (struct real_apply *apply,
                        void (*done) (struct machine_request *request));

/* Calls the machine's function 'interrupt' in the middle of 'request'. Does
** nothing if that is not running, or cannot be interrupted. */
void real_apply_interrupt (struct real_apply *apply,
                           const struct machine_request *request);

/* Ends the thread and frees the machine. If the thread is still busy after
** 'bound_us', returns false and does not free the machine. */
bool real_apply_end (struct real_apply *apply, raft_time bound_us);
/* After real_apply_end has returned false: writes to *detail which call of the
** state machine is stuck, and for how long. */
void real_apply_describe (struct real_apply *apply,
                          struct raft_detail *detail);

#endif
