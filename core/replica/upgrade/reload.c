/* SPDX-License-Identifier: MIT
**
** reload.c - reopens the machine of a running member with other code.
**
** A member may have opened its machine before the log told it which code is
** right, as around version 1 (first.c). Or it has closed its old state for an
** upgrade that is then rejected, or finds that its machine's database is
** already converted (convert.c). In each case the machine is opened again,
** without a conversion.
**
** Rule: replica_code_reload restores the newest snapshot, so no command may
**       have been applied since that snapshot. */

#include "replica/common/activity.h"
#include "replica/machine/machine.h"
#include "replica/snapshot/snapshot.h"
#include "replica/upgrade/internal.h"

static void on_reloaded (struct replica *replica) {
  replica_release (replica, ACTIVITY_RELOAD);
}

void replica_code_reload (struct replica *replica) {
  struct raft_slice versions = replica_versions_stored (replica);
  raft_assert (replica_last_command (replica)
               <= replica_snapshot_index (replica));
  replica_claim (replica, ACTIVITY_RELOAD);
  replica_code_unload (replica);
  if (replica_snapshot_index (replica) == 0) {
    replica_code_load (replica, versions, on_reloaded);
  } else {
    replica_restore_machine (replica, versions, on_reloaded);
  }
}

void replica_code_discard (struct replica *replica) {
  replica->upgrade->first.must_renew = true;
  replica_code_unload (replica);
}

/* If a snapshot was installed meanwhile, its code is loaded, and stays. */
bool replica_code_maybe_renew (struct replica *replica) {
  if (!replica_may (replica, ACTIVITY_RELOAD)) {
    return false;
  }
  replica->upgrade->first.must_renew = false;
  replica_claim (replica, ACTIVITY_RELOAD);
  replica_code_load (replica, replica_versions_stored (replica), on_reloaded);
  return true;
}

void replica_code_skip_ahead (struct replica *replica) {
  replica_claim (replica, ACTIVITY_RELOAD);
  replica_code_load_proposed (replica, on_reloaded);
}
