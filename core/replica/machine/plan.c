/* SPDX-License-Identifier: MIT
**
** plan.c - checks an entry of a client against the session table, and decides
** whether the machine gets it. This is the first pass of apply.c. */

#include "replica/inside.h"
#include "replica/machine/inside.h"
#include "session/keys.h"

/* Refuses an entry whose session belongs to another client. */
static bool plan_denied (const struct replica *replica,
                         const struct wire_entry *entry,
                         struct replica_plan *plan) {
  if (entry->is_from_owner
      || !replica_session_is_foreign (&replica->machine->sessions,
                                      entry->session, entry->client)) {
    return false;
  }
  plan->kind = PLAN_REFUSED;
  plan->status = RAFT_EDENIED;
  return true;
}

static void plan_machine (struct replica *replica,
                          const struct wire_entry *entry,
                          struct replica_plan *plan) {
  struct replica_apply *apply = &replica->machine->apply;
  struct machine_entry *given = &apply->entries[apply->count];
  struct wire_view client
    = entry->is_from_owner
        ? replica_session_owner (&replica->machine->sessions, entry->session)
        : entry->client;
  if (entry->index <= replica->machine->held_index) {
    plan->kind = PLAN_REFUSED; /* the machine has applied it; its result was
                                  not stored */
    plan->status = RAFT_ERESULT_LOST;
    return;
  }
  plan->kind = PLAN_MACHINE;
  plan->slot = apply->count++;
  apply->results[plan->slot].separate_block = NULL;
  given->index = entry->index;
  given->time = entry->time;
  given->random = entry->random;
  given->payload = entry->payload;
  given->payload_size = entry->payload_size;
  given->client = client.data;
  given->client_size = client.size;
}

void replica_plan_command (struct replica *replica,
                           const struct wire_entry *entry,
                           struct replica_plan *plan) {
  enum session_verdict verdict = SESSION_FRESH;
  if (plan_denied (replica, entry, plan)) {
    return;
  }
  if (entry->key.size > 0) {
    verdict = replica_keys_command (&replica->machine->sessions, entry,
                                    &plan->record);
  } else if (entry->session != 0) {
    verdict = replica_session_command (
      &replica->machine->sessions, entry->session, entry->sequence,
      entry->first_unacknowledged, &plan->record);
  }
  switch (verdict) {
    case SESSION_FRESH:
      plan_machine (replica, entry, plan);
      return;
    case SESSION_DUPLICATE:
      plan->kind = PLAN_DUPLICATE;
      return;
    case SESSION_LOST:
      plan->kind = PLAN_REFUSED;
      plan->status = RAFT_ERESULT_LOST;
      return;
    case SESSION_CONFLICT:
      plan->kind = PLAN_REFUSED;
      plan->status = RAFT_ECONFLICT;
      return;
    case SESSION_EXPIRED:
      plan->kind = PLAN_REFUSED;
      plan->status = RAFT_ESESSION_EXPIRED;
      return;
  }
}

void replica_plan_open (struct replica *replica,
                        const struct wire_entry *entry,
                        struct replica_plan *plan) {
  uint64_t expired = replica_session_open (&replica->machine->sessions,
                                           entry->index);
  replica_session_set_owner (&replica->machine->sessions, entry->client);
  plan->kind = PLAN_NUMBER;
  replica_trace (replica, RAFT_TRACE_SESSION, entry->index, true,
                 RAFT_REASON_ASKED);
  if (expired != 0) {
    replica_trace (replica, RAFT_TRACE_SESSION, expired, false,
                   RAFT_REASON_LIMIT);
  }
}

void replica_plan_close (struct replica *replica,
                         const struct wire_entry *entry,
                         struct replica_plan *plan) {
  if (plan_denied (replica, entry, plan)) {
    return;
  }
  if (replica_session_close (&replica->machine->sessions, entry->session)) {
    replica_trace (replica, RAFT_TRACE_SESSION, entry->session, false,
                   RAFT_REASON_ASKED);
    return;
  }
  plan->kind = PLAN_REFUSED;
  plan->status = RAFT_ESESSION_EXPIRED;
}
