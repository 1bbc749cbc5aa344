/* SPDX-License-Identifier: MIT
**
** sample.h - samples of a state machine's state, for comparing members.
**
** A sample holds the value returned by the machine's digest() or snapshot(). A
** faulty snapshot() may omit data, so some samples also hold the machine's
** answers to client queries, and the fields of the machine's Lua object. These
** fields may contain caches that rightly differ between members, so the checker
** uses them only to explain a difference, never to detect one. */

#ifndef RAFT_SIM_CHECK_SAMPLE_H
#define RAFT_SIM_CHECK_SAMPLE_H

#include "port/machine.h"
#include "wire/rpc.h"

#define SAMPLE_QUERIES 16

struct sample_queries {
  struct raft_buffer list[SAMPLE_QUERIES];
  size_t count;
};

struct state_sample {
  /* next sample at the same index, taken with another machine version */
  struct state_sample *next;
  raft_id member;
  uint64_t version;          /* version of the machine's code */
  bool has_hash;
  uint64_t hash;
  /* the encoded state; empty if only its hash is available */
  struct raft_buffer state;
  /* where the machine's source defines apply() and snapshot(), as a prefix for
  ** violation messages, like "shop.lua:12: "; may be empty */
  char apply_place[80];
  char snapshot_place[80];
  struct raft_buffer fields;
  struct raft_buffer answers; /* one value for each query */
  size_t answer_count;
};

/* Remembers a client query for use in later samples, unless it is already in
** the list or the list is full. */
void sim_queries_add (struct sample_queries *queries,
                      const struct machine_entry *query);
void sim_queries_free (struct sample_queries *queries);

/* Records the machine's current state. If 'queries' is not NULL and the
** machine runs in the sandbox, the sample also holds the machine's answers to
** the queries in 'queries'. */
struct state_sample *sim_sample_new (struct machine *machine,
                                     const struct sample_queries *queries);
void sim_sample_free (struct state_sample *sample);
/* Returns whether the samples show different states. If so, describes the
** difference in 'text'. */
bool sim_sample_differs (const struct state_sample *own,
                         const struct state_sample *other,
                         const struct sample_queries *queries,
                         struct raft_detail *text);

#endif
