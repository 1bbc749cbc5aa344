/* SPDX-License-Identifier: MIT
**
** upgrade.c - runs the upgrade module's pending work and timers, and decides
** whether the machine runs the right code for the next entry. */

#include "replica/common/activity.h"
#include "replica/machine/machine.h"
#include "replica/members/members.h"
#include "replica/snapshot/snapshot.h"
#include "replica/upgrade/internal.h"

struct replica_upgrade *replica_upgrade_new (const struct replica *replica) {
  struct replica_upgrade *upgrade
    = raft_allocate_zeroed (replica->memory, sizeof *upgrade);
  if (upgrade != NULL) {
    raft_buffer_init (&upgrade->convert.request.bytes, &raft_memory_plain);
  }
  return upgrade;
}

void replica_upgrade_free (struct replica *replica) {
  struct replica_upgrade *upgrade = replica->upgrade;
  raft_slice_release (&upgrade->decide.request.code);
  raft_slice_release (&upgrade->preflight.code);
  raft_buffer_free (&upgrade->convert.request.bytes);
  raft_release (replica->memory, upgrade, sizeof *upgrade);
}

void replica_upgrade_fail (struct replica *replica) {
  replica_convert_cancel (replica);
  replica_decide_abandon (replica, RAFT_ECLOSED);
  replica_forward_end (replica);
}

/* ---- pending work ------------------------------------------------------ */

bool replica_process_upgrade (struct replica *replica) {
  const struct replica_upgrade *upgrade = replica->upgrade;
  bool moved = false;
  if (upgrade->forward.is_pending) {
    replica_process_forward (replica);
  }
  if (replica_versions (replica)->current.number == 0) {
    moved = replica_process_first (replica);
  } else if (upgrade->first.must_renew) {
    moved = replica_code_maybe_renew (replica);
  } else if (replica_versions (replica)->proposed.number != 0) {
    moved = replica_process_convert (replica);
  }
  replica_first_version_hold (replica);
  return (upgrade->decide.stage != DECIDE_IDLE
          && replica_process_decide (replica))
         || moved;
}

raft_time replica_upgrade_deadline (const struct replica *replica) {
  const struct upgrade_forward *forward = &replica->upgrade->forward;
  raft_time leader = replica_decide_deadline (replica);
  raft_time member = replica_versions (replica)->current.number == 0
                       ? replica_first_deadline (replica)
                       : replica_convert_deadline (replica);
  if (forward->is_pending && forward->deadline < member) {
    member = forward->deadline;
  }
  return leader < member ? leader : member;
}

void replica_on_upgrade_report (struct replica *replica, raft_id from,
                                const struct wire_upgrade_report *report) {
  if (replica_forward_on_admin (replica, from, report)) {
    return;
  }
  if (report->term != replica->term) {
    return; /* upgrade messages are valid only within their term */
  }
  if (report->subject == WIRE_UPGRADE_RUNS
      || report->subject == WIRE_UPGRADE_NO_VERSION) {
    replica_first_on_report (replica, from, report);
  } else if (report->subject == WIRE_UPGRADE_ANSWER) {
    replica_forward_on_answer (replica, report);
  } else if (report->subject == WIRE_UPGRADE_REQUEST) {
    replica_forward_on_request (replica, from, report);
  } else if (report->subject == WIRE_UPGRADE_CODE) {
    replica_preflight_on_code (replica, from, report->text);
  } else if (replica_is_member (replica, from)) {
    replica_decide_on_report (replica, from, report);
  }
}

/* ---- the code for the next entry --------------------------------------- */

/* Returns whether the machine can apply the next entry with the code that it
** runs now: its state is loaded, and no upgrade is pending. */
static bool is_settled (const struct replica *replica) {
  return !replica_is_active (replica, ACTIVITY_UNLOADED)
         && !replica_is_active (replica, ACTIVITY_RELOAD)
         && replica_versions (replica)->proposed.number == 0
         && (replica_versions (replica)->current.number != 0
             || replica_first_admits (replica));
}

bool replica_upgrade_admits (struct replica *replica, struct raft_slice next) {
  return replica_versions (replica)->proposed.number != 0
           ? replica_convert_admits (replica, next) : is_settled (replica);
}

/* When a version takes effect, the member takes a snapshot, so that a restart
** does not need the earlier code. That snapshot also shows whether all members
** begin the version with the same state. Version 1 of a new cluster needs no
** snapshot, except to replace an earlier one. The machine's state may come from
** that earlier snapshot, and thus from other code, so it is discarded. */
bool replica_upgrade_apply (struct replica *replica,
                            const struct wire_entry *entry) {
  uint64_t before = replica_versions (replica)->current.number;
  if (!replica_versions_apply (replica, entry)) {
    return false;
  }
  replica_convert_reset (replica);
  if (replica_versions (replica)->current.number == before) {
    return true;
  }
  if (before == 0 && replica_is_new (replica)) {
    if (replica_snapshot_index (replica) == 0) {
      return true;
    }
    replica_code_discard (replica);
  }
  replica_snapshot_compare_at (replica, entry->index);
  return true;
}

bool replica_upgrade_yield (struct replica *replica) {
  if (is_settled (replica)) {
    return true;
  }
  replica_convert_cancel (replica);
  if (replica_is_active (replica, ACTIVITY_CONVERT)
      || replica_is_active (replica, ACTIVITY_RELOAD)
      || !replica_apply_skip (replica)) {
    return false;
  }
  if (replica_is_active (replica, ACTIVITY_CONVERTED)) {
    replica_code_unload (replica);
  }
  return true;
}
