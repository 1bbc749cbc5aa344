/* SPDX-License-Identifier: MIT
**
** runner.c - lets specs test core/uv/runner.c with two worker threads. The
** runner performs short jobs "inline", on the event loop's thread, and another
** thread takes over the loop if such a job takes long.
**
** runner_jobs takes one plan (a string) for each worker. It returns the jobs in
** the order of their completion, how often another thread took over the event
** loop, and whether a worker was abandoned because it did not end in time.
**
** A plan has one letter per job. In the result, jobs that ran inline have a
** capital letter. Each completion submits the next job of its plan.
**   l  the runner is told that the job is not short; all other jobs are short
**   b  the job blocks until the loop has submitted the next job
**   q  the job blocks until the loop's timer is stopped, so that only the job's
**      completion can wake the loop
**   u  as the first letter of the second plan: the job is submitted only after
**      a job of the first plan has completed
**   x  the job blocks until its worker was abandoned
**   z  the job sleeps for 3 ms
** Other jobs return at once. */

#include "bindings/compat.h"

#include <ctype.h>
#include <stddef.h>
#include <string.h>

#include "uv/runner.h"

void raft_probe_runner (lua_State *L);

#define PLAN_MAX 64
#define ABANDONED_MAX 16

struct planned_job {
  void *link;
  char letter;
};

struct plan {
  struct real_worker worker;
  struct trial *trial;
  struct planned_job jobs[PLAN_MAX + 1];
  size_t submitted;
  size_t completed;
  _Atomic char blocked; /* the letter of the job that blocks; 0: none */
};

struct trial {
  struct real_runner runner;
  struct real_loop_time loop_time;
  uv_loop_t loop;
  uv_prepare_t iteration_end;
  uv_timer_t tick;
  struct plan plans[REAL_RUNNER_WORKERS];
  char order[REAL_RUNNER_WORKERS * PLAN_MAX + 1];
  bool is_abandoned;
};

static void submit_next (struct plan *plan) {
  if (plan->jobs[plan->submitted].letter != 0) {
    real_worker_submit (&plan->worker, &plan->jobs[plan->submitted++]);
  }
}

static bool is_declared_short (void *owner, const void *job,
                               const void *previous) {
  (void)owner;
  (void)previous;
  return ((const struct planned_job *)job)->letter != 'l';
}

static void perform_planned (void *owner, void *argument) {
  struct plan *plan = owner;
  struct planned_job *job = argument;
  uv_thread_t self = uv_thread_self ();
  if (strchr ("bqx", job->letter) != NULL) {
    plan->blocked = job->letter;
    while (plan->blocked != 0) {
      uv_sleep (1);
    }
  }
  if (job->letter == 'z' || job->letter == 'q') {
    uv_sleep (3);
  }
  if (!uv_thread_equal (&self, &plan->worker.thread)) {
    job->letter = (char)toupper (job->letter);
  }
}

static void complete_planned (void *owner, void *job) {
  struct plan *plan = owner;
  struct plan *second = &plan->trial->plans[1];
  char *order = plan->trial->order;
  order[strlen (order)] = ((struct planned_job *)job)->letter;
  if (!uv_is_active ((uv_handle_t *)&plan->trial->tick)) {
    (void)uv_timer_again (&plan->trial->tick);
  }
  if (++plan->completed == plan->submitted) {
    submit_next (plan);
  }
  if (second->submitted == 0 && second->jobs[0].letter == 'u') {
    submit_next (second);
  }
}

static void end_trial (struct trial *trial) {
  for (size_t i = 0; i < REAL_RUNNER_WORKERS; i++) {
    struct plan *plan = &trial->plans[i];
    raft_time bound_us = plan->blocked != 0 ? 1000 : 60 * RAFT_SECOND;
    trial->is_abandoned |= !real_worker_end (&plan->worker, bound_us);
  }
  uv_close ((uv_handle_t *)&trial->tick, NULL);
  uv_close ((uv_handle_t *)&trial->iteration_end, NULL);
}

static void on_trial_tick (uv_timer_t *tick) {
  struct trial *trial = tick->data;
  bool is_over = true;
  for (size_t i = 0; i < REAL_RUNNER_WORKERS; i++) {
    struct plan *plan = &trial->plans[i];
    if (plan->submitted == 0 && plan->jobs[0].letter != 'u') {
      submit_next (plan);
    } else if (plan->blocked == 'b') {
      submit_next (plan);
      uv_sleep (2); /* gives a faulty worker time to start the new job early */
      plan->blocked = 0;
    } else if (plan->blocked == 'q') {
      (void)uv_timer_stop (tick);
      plan->blocked = 0;
    }
    is_over &= plan->completed == plan->submitted || plan->blocked == 'x';
  }
  if (is_over) {
    end_trial (trial);
  }
}

static void on_trial_iteration_end (uv_prepare_t *prepare) {
  real_runner_on_iteration_end (prepare->data);
}

static void start_plan (lua_State *L, struct trial *trial, int at) {
  struct plan *plan = &trial->plans[at];
  const char *letters = luaL_optstring (L, at + 1, "");
  for (size_t i = 0; i < PLAN_MAX && letters[i] != 0; i++) {
    plan->jobs[i].letter = letters[i];
  }
  plan->trial = trial;
  plan->worker.link = offsetof (struct planned_job, link);
  plan->worker.owner = plan;
  plan->worker.perform = perform_planned;
  plan->worker.complete = complete_planned;
  plan->worker.is_short = is_declared_short;
  trial->runner.workers[at] = &plan->worker;
  if (real_worker_start (&plan->worker, &trial->loop) != 0) {
    luaL_error (L, "no thread");
  }
}

static int runner_jobs (lua_State *L) {
  /* The thread of an abandoned worker may access its struct trial after this
  ** function returns. The structs are therefore static, and one with an
  ** abandoned worker is never reused. */
  static struct trial trials[ABANDONED_MAX];
  static struct trial *trial = trials;
  luaL_argcheck (L, trial < trials + ABANDONED_MAX, 1, "too many abandoned");
  memset (trial, 0, sizeof *trial);
  if (uv_loop_init (&trial->loop) != 0) {
    return luaL_error (L, "no loop");
  }
  trial->runner.loop = &trial->loop;
  trial->runner.loop_time = &trial->loop_time;
  start_plan (L, trial, 0);
  start_plan (L, trial, 1);
  trial->iteration_end.data = &trial->runner;
  trial->tick.data = trial;
  (void)uv_prepare_init (&trial->loop, &trial->iteration_end);
  (void)uv_prepare_start (&trial->iteration_end, on_trial_iteration_end);
  (void)uv_timer_init (&trial->loop, &trial->tick);
  (void)uv_timer_start (&trial->tick, on_trial_tick, 0, 1);
  real_runner_run (&trial->runner);
  (void)uv_loop_close (&trial->loop);
  trial->plans[0].blocked = 0;
  trial->plans[1].blocked = 0;
  lua_pushstring (L, trial->order);
  lua_pushinteger (L, (lua_Integer)trial->runner.takeovers);
  lua_pushboolean (L, trial->is_abandoned);
  trial += trial->is_abandoned;
  return 3;
}

void raft_probe_runner (lua_State *L) {
  lua_pushcfunction (L, runner_jobs);
  lua_setfield (L, -2, "runner_jobs");
}
