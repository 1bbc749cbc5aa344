/* SPDX-License-Identifier: MIT
**
** decision.c - random outcomes, generated or replayed. */

#include "sim/schedule/decision.h"

#include <stdlib.h>

#include "base/checksum.h"
#include "base/panic.h"
#include "sim/simulation.h"

bool sim_decisions_init (struct sim_decisions *decisions, uint64_t seed) {
  decisions->salt = raft_mix (seed);
  decisions->counts = calloc ((size_t)SIM_SUBJECT_KINDS * SIM_SCOPES_MAX,
                              sizeof *decisions->counts);
  return decisions->counts != NULL;
}

void sim_decisions_free (struct sim_decisions *decisions) {
  free (decisions->counts);
  decisions->counts = NULL;
}

struct sim_subject sim_next_subject (struct simulation *sim,
                                     enum sim_subject_kind kind,
                                     uint32_t scope) {
  uint32_t *count;
  raft_assert (kind < SIM_SUBJECT_KINDS && scope < SIM_SCOPES_MAX);
  /* The links from one sender to its receivers are 16 consecutive scopes
  ** (sim_scope_pair). For each kind of message, the index keeps the counters of
  ** these links next to each other. A message to all members then touches only
  ** one or two cache lines. */
  count = &sim->decisions.counts[(scope / 16 * SIM_SUBJECT_KINDS + kind) * 16
                                 + scope % 16];
  (*count)++;
  return sim_subject_of (kind, scope, *count);
}

/* ---- making and recording random decisions ----------------------------- */

/* Maps the random 'bits' to a number in [0, bound). For bounds below 2^32 it
** uses a multiplication, which is faster than a division. The resulting bias of
** 2^-32 does not matter for faults. */
static uint64_t below (uint64_t bits, uint64_t bound) {
  raft_assert (bound > 0);
  return bound >> 32 != 0 ? bits % bound : (bits >> 32) * bound >> 32;
}

void sim_record_decision (struct simulation *sim, enum sim_decision_kind kind,
                          struct sim_subject subject, uint64_t value) {
  if (value != 0 && sim->record != NULL) {
    sim_schedule_add_decision (sim->record, kind, subject, value);
  }
}

bool sim_decisions_are_replayed (const struct simulation *sim) {
  return sim->options.replay != NULL && sim->options.redraw == 0;
}

/* Reads a decision from the replayed schedule, ignoring the current options.
** Inlining this function would add register saves to every random decision. */
__attribute__ ((noinline))
static uint64_t replayed (struct simulation *sim, enum sim_decision_kind kind,
                          struct sim_subject subject) {
  uint64_t value
    = sim_schedule_find (sim->options.replay, kind, subject);
  sim_record_decision (sim, kind, subject, value);
  return value;
}

uint64_t sim_decide (struct simulation *sim, enum sim_decision_kind kind,
                     struct sim_subject subject, uint64_t bound) {
  uint64_t value;
  if (sim_decisions_are_replayed (sim)) {
    return replayed (sim, kind, subject);
  }
  if (bound == 1) {
    return 0;
  }
  value = below (sim_decisions_bits (&sim->decisions, kind, subject), bound);
  sim_record_decision (sim, kind, subject, value);
  return value;
}

/* Returns an additional delay for a few messages, and 0 for the others. The
** option 'tail' is the share of delayed messages, in permille. The delay
** follows a Pareto distribution that is cut off at 'tail_us': a delay above 2d
** is half as likely as a delay above d. */
static raft_time tail_of (const struct simulation *sim, uint64_t bits) {
  const struct sim_options *options = &sim->options;
  if (options->tail == 0 || below (raft_mix (bits), 1000) >= options->tail) {
    return 0;
  }
  return options->tail_us / (1 + below (raft_mix (bits + 1), 1000));
}

raft_time sim_delay (struct simulation *sim, struct sim_subject subject,
                     raft_time bound) {
  uint64_t bits;
  raft_time value;
  if (sim_decisions_are_replayed (sim)) {
    return replayed (sim, SIM_DECISION_DELAY, subject);
  }
  bits = sim_decisions_bits (&sim->decisions, SIM_DECISION_DELAY, subject);
  value = tail_of (sim, bits);
  sim->counters.tails += sim_hit (sim, RAFT_HIT_TAIL, 0, 0, value > 0);
  value += below (bits, bound);
  sim_record_decision (sim, SIM_DECISION_DELAY, subject, value);
  return value;
}

/* The rarely taken path of sim_chance. Chooses and records a number in [1,
** bound]. */
__attribute__ ((noinline))
static uint64_t choose_value (struct simulation *sim,
                              enum sim_decision_kind kind,
                              struct sim_subject subject, uint64_t bits,
                              uint64_t bound) {
  uint64_t value = 1 + below (raft_mix (bits), bound);
  sim_record_decision (sim, kind, subject, value);
  return value;
}

uint64_t sim_chance (struct simulation *sim, enum sim_decision_kind kind,
                     struct sim_subject subject, uint64_t permille,
                     uint64_t bound) {
  uint64_t bits;
  if (sim_decisions_are_replayed (sim)) {
    return replayed (sim, kind, subject);
  }
  if (permille == 0) {
    return 0;
  }
  bits = sim_decisions_bits (&sim->decisions, kind, subject);
  if (below (bits, 1000) >= permille) {
    return 0;
  }
  return choose_value (sim, kind, subject, bits, bound);
}

bool sim_happens (struct simulation *sim, enum sim_decision_kind kind,
                  struct sim_subject subject, uint64_t per_million) {
  uint64_t bits;
  bool is_true;
  if (sim_decisions_are_replayed (sim)) {
    return replayed (sim, kind, subject) != 0;
  }
  if (per_million == 0 || sim->is_settling) {
    return false;
  }
  bits = sim_decisions_bits (&sim->decisions, kind, subject);
  is_true = below (bits, 1000000) < per_million;
  sim_record_decision (sim, kind, subject, is_true);
  return is_true;
}

__attribute__ ((flatten))
uint64_t sim_bits (struct simulation *sim, enum sim_subject_kind kind,
                   uint32_t scope) {
  return sim_decisions_bits (&sim->decisions, SIM_DECISION_BITS,
                             sim_next_subject (sim, kind, scope));
}

uint64_t sim_draw (struct simulation *sim, enum sim_decision_kind kind,
                   uint32_t scope, uint64_t bound) {
  raft_assert (kind > SIM_DECISION_RECORDED);
  return below (sim_decisions_bits (&sim->decisions, kind,
                                    sim_next_subject (sim, SIM_SUBJECT_RUN,
                                                      scope)),
                bound);
}
