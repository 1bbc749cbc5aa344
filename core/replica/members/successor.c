/* SPDX-License-Identifier: MIT
**
** successor.c - recognises that a recovery has replaced this member's cluster.
**
** Members that an operator has given up may return, and form a majority beside
** the recovered cluster. Entry 1 of that cluster has the incarnation of the
** directory that it was made from (recover/recover.h), and its members send
** that number when they refuse a greeting. An old member that knows the
** incarnation then refuses clients (methods.c).
**
** Rule: only a refusal from the address of a member counts. A recovered copy
**       elsewhere, as in a drill, may connect to this member without effect.
** Rule: incarnations are random, so no unrelated cluster matches, even if it
**       has the same cluster id as the recovered one had.
** Rule: silence at that address changes nothing, since the successor may just
**       be restarting. */

#include "replica/inside.h"
#include "replica/members/inside.h"

uint64_t replica_recovered_from (const struct replica *replica) {
  const struct raft_slice *first = &replica->members->first;
  struct wire_configuration value;
  struct wire_entry entry;
  if (first->data == NULL
      || wire_entry_decode (first->data, first->size, &entry) != RAFT_OK
      || wire_configuration_decode (
           (struct wire_view){ entry.payload, entry.payload_size }, &value,
           NULL) != RAFT_OK) {
    return 0;
  }
  return value.recovered;
}

static bool knows_incarnation (const struct replica *replica,
                               uint64_t incarnation) {
  const struct replica_peers *peers = &replica->members->peers;
  for (uint32_t i = 0; i < peers->count; i++) {
    if (peers->list[i].incarnation == incarnation) {
      return true;
    }
  }
  return incarnation == replica->identity.incarnation;
}

void replica_successor_on_refused (struct replica *replica, raft_id dialled,
                                   const struct wire_refusal *refusal) {
  if (refusal->code == RAFT_EWRONG_CLUSTER && refusal->recovered != 0
      && replica_is_member (replica, dialled)
      && knows_incarnation (replica, refusal->recovered)) {
    replica->members->successor_at = dialled;
  }
}

void replica_successor_on_link_up (struct replica *replica, raft_id member) {
  if (replica->members->successor_at == member) {
    replica->members->successor_at = RAFT_ID_NONE;
  }
}

const char *replica_successor_address (const struct replica *replica) {
  raft_id member = replica->members->successor_at;
  return replica_is_member (replica, member)
           ? replica_address_of (replica, member) : NULL;
}
