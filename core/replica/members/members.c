/* SPDX-License-Identifier: MIT
**
** members.c - allocates the membership module's state, restores it from the
** log, and reports its status.
*/

#include "replica/members/members.h"

#include "replica/inside.h"
#include "replica/members/inside.h"

struct replica_members *replica_members_new (const struct replica *replica) {
  return raft_allocate_zeroed (replica->memory,
                               sizeof (struct replica_members));
}

void replica_members_free (struct replica *replica) {
  raft_slice_release (&replica->members->first);
  raft_release (replica->memory, replica->members, sizeof *replica->members);
}

/* ---- restoring membership from the log --------------------------------- */

/* Loads the last two configurations of the recovered log. The older one is
** needed in case a leader later truncates the entry of the newer one. A
** compacted log may contain neither. */
static int keep_configurations (struct replica *replica,
                                const struct wal_recovered *recovered,
                                struct raft_detail *detail) {
  int status = RAFT_OK;
  if (recovered->previous_index != 0) {
    status = replica_configure (replica, recovered->previous,
                                recovered->previous_index, detail);
  }
  if (status == RAFT_OK && recovered->configuration_index != 0) {
    status = replica_configure (replica, recovered->configuration,
                                recovered->configuration_index, detail);
  }
  return status;
}

/* Loads the peers recorded in the log into the peer table. Current members are
** loaded first, so that only removed members are left out if the table is
** full. */
static int keep_peers (struct replica *replica,
                       const struct wal_recovered *recovered,
                       struct raft_detail *detail) {
  for (uint32_t i = 0; i < 2 * recovered->peer_count; i++) {
    const struct wal_peer *peer
      = &recovered->peers[i % recovered->peer_count];
    bool is_member = replica_is_member (replica, peer->member);
    if (is_member == (i < recovered->peer_count)
        && replica_peer_add (&replica->members->peers, peer->member,
                             peer->incarnation, PEER_KNOWN) == NULL
        && is_member) {
      return raft_fail (detail, RAFT_ECORRUPT, "the log names more than %d "
                        "peers", REPLICA_PEERS_MAX);
    }
  }
  return RAFT_OK;
}

int replica_members_recover (struct replica *replica,
                             const struct wal_recovered *recovered,
                             struct raft_detail *detail) {
  int status = keep_configurations (replica, recovered, detail);
  return status == RAFT_OK ? keep_peers (replica, recovered, detail)
                           : status;
}

void replica_members_describe (const struct replica *replica,
                               struct raft_recovered *recovered) {
  const struct replica_members *members = replica->members;
  wire_configuration_to_engine (&members->configuration,
                                &recovered->configuration);
  recovered->configuration_index = members->configuration_index;
  if (members->previous_index != 0) {
    wire_configuration_to_engine (&members->previous, &recovered->previous);
    recovered->previous_index = members->previous_index;
  }
}

void replica_members_restore (struct replica *replica,
                              struct raft_slice first, uint64_t features) {
  struct replica_members *members = replica->members;
  raft_slice_release (&members->first);
  members->first = first;
  members->features |= features;
}

/* ---- status ------------------------------------------------------------ */

void replica_members_get_status (const struct replica *replica,
                                 struct replica_status *status) {
  const struct replica_members *members = replica->members;
  status->name = members->configuration.name;
  status->features_agreed = members->features;
  status->leaving = members->dialled.removed_at != 0;
  status->ordered
    = members->admin.is_changing || members->admin.is_transferring;
}

bool replica_is_witness (const struct replica *replica, raft_id member) {
  const struct replica_peer *peer = replica_peer_of (replica, member);
  return member == replica->identity.member
           ? replica->options.is_witness
           : peer != NULL && peer->standing.kind == STANDING_WITNESS;
}

void replica_peer_set_standing (struct replica *replica, raft_id member,
                                const struct wire_standing *standing) {
  replica_peer_find (&replica->members->peers, member)->standing = *standing;
}
