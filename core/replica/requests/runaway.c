/* SPDX-License-Identifier: MIT
**
** runaway.c - limits the harm of queries that spoil the machine.
**
** A "runaway" is a query that was cut off, or ran out of memory or stack, after
** which the machine must be rebuilt (machine/rebuild.c). No command is applied
** meanwhile, so a client that repeated such a query could stop the service. The
** "lost time" lasts from the start of the query to the end of the rebuild, and
** the member remembers the query for a multiple of that time.
**
** Rule: the query fails with apply_failed, which no client repeats.
** Rule: while it is remembered, an equal query fails without running. That does
**       not hold if its client gave up, since the next one may wait longer.
** Rule: after a second runaway in that time, all queries pause for the lost
**       time. So commands keep half of the machine's time.
** Rule: each cut of an abandoned query gives the next one more time. A query
**       that fills a cache at its first call would otherwise never succeed. */

#include "replica/requests/runaway.h"

#include "base/checksum.h"
#include "replica/common/activity.h"
#include "replica/internal.h"
#include "replica/machine/machine.h"
#include "replica/machine/rebuild.h"
#include "replica/requests/internal.h"
#include "replica/requests/fair_queue.h"

#define LOST_MAX_US (10 * RAFT_SECOND) /* or the grace; more is not counted */
#define REMEMBERED_TIMES 10
#define CUTS_MAX 3
#define CUTS_KEPT_US (3600 * RAFT_SECOND)

static unsigned recent_cuts (const struct replica *replica) {
  const struct replica_runaway *self = &replica->requests->runaway;
  return replica->now - self->cut_at < CUTS_KEPT_US ? self->cuts : 0;
}

raft_time replica_runaway_grace_us (const struct replica *replica) {
  static const raft_time seconds[CUTS_MAX + 1] = { 1, 8, 16, 32 };
  return seconds[recent_cuts (replica)] * RAFT_SECOND;
}

static void count_cut (struct replica *replica) {
  struct replica_runaway *self = &replica->requests->runaway;
  unsigned cuts = recent_cuts (replica);
  self->cuts = cuts < CUTS_MAX ? cuts + 1 : CUTS_MAX;
  self->cut_at = replica->now;
}

/* An upgrade may have fixed the query, so the code is part of the hash. */
static uint64_t hash_of (const struct replica *replica,
                         const struct replica_read *read) {
  uint64_t hash = raft_checksum (read->client.data, read->client.size,
                                 replica_machine_hash (replica));
  return raft_checksum (read->payload.data, read->payload.size, hash) | 1;
}

static void fail (struct replica *replica, uint32_t slot, int status,
                  const char *text) {
  struct replica_reads *reads = &replica->requests->reads;
  struct replica_caller caller = replica_reads_at (reads, slot)->caller;
  replica_reads_end (reads, slot);
  replica_answer_error (replica, &caller, status, text);
}

static void remember (struct replica *replica, const struct replica_read *read,
                      const struct machine_request *request) {
  struct replica_runaway *self = &replica->requests->runaway;
  const char *reason = "";
  struct raft_detail warning;
  self->hash = hash_of (replica, read);
  if (request->status == RAFT_ECANCELLED) {
    reason = ": it ran longer than the limit query_time";
    if (replica_is_given_up (replica, request)) {
      reason = ": its client has given up";
      self->hash = 0;
      count_cut (replica);
    }
  }
  (void)raft_fail (&self->why, RAFT_OK, "%s%s", request->message, reason);
  (void)raft_fail (&warning, RAFT_OK, "rebuilding the machine after %s: %s",
                   replica_name_call (request).text, self->why.text);
  replica_warn (replica, warning.text);
  self->began_at = replica->now - request->took_us;
  self->is_repeated = self->began_at < self->forgets_at;
  self->forgets_at = RAFT_TIME_MAX;
  replica_claim (replica, ACTIVITY_RUNAWAY);
}

void replica_runaway_on_returned (struct replica *replica, uint32_t slot,
                                  const struct machine_request *request) {
  struct replica_reads *reads = &replica->requests->reads;
  if (!replica_is_active (replica, ACTIVITY_SPOILED)) {
    replica_machine_spoil (replica);
    remember (replica, replica_reads_at (reads, slot), request);
    fail (replica, slot, RAFT_EAPPLY_FAILED,
          replica->requests->runaway.why.text);
  } else if (replica_is_given_up (replica, request)) {
    fail (replica, slot, RAFT_ECANCELLED, NULL);
  } else {
    replica_reads_move (reads, slot, READ_READY);
  }
}

bool replica_runaway_refuses (struct replica *replica, uint32_t slot) {
  const struct replica_runaway *self = &replica->requests->runaway;
  const struct replica_reads *reads = &replica->requests->reads;
  if (hash_of (replica, replica_reads_at (reads, slot)) != self->hash) {
    return false;
  }
  fail (replica, slot, RAFT_EAPPLY_FAILED, self->why.text);
  return true;
}

void replica_process_runaway (struct replica *replica) {
  struct replica_runaway *self = &replica->requests->runaway;
  if (self->forgets_at == RAFT_TIME_MAX
      && !replica_is_active (replica, ACTIVITY_SPOILED)) {
    raft_time lost = replica->now - self->began_at;
    raft_time grace = replica_runaway_grace_us (replica);
    raft_time most = grace > LOST_MAX_US ? grace : LOST_MAX_US;
    lost = lost < most ? lost : most;
    self->rests_until = self->is_repeated ? replica->now + lost : 0;
    self->forgets_at = replica->now + REMEMBERED_TIMES * lost;
  }
  replica_claim_if (replica, ACTIVITY_REST, replica->now < self->rests_until);
  if (replica->now >= self->forgets_at) {
    self->hash = 0;
    replica_release (replica, ACTIVITY_RUNAWAY);
  }
}

raft_time replica_rest_deadline (const struct replica *replica) {
  return replica->requests->runaway.rests_until;
}
