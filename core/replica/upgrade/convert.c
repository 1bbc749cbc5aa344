/* SPDX-License-Identifier: MIT
**
** convert.c - converts this member's state to the new code that a VERSION entry
** proposes. The next entry accepts the version (a SWITCH entry that says yes)
** or rejects the version (any other entry).
**
**   idle ─► (saving) ─► prepared ─┬─ yes ─► switched
**                                 └─ no ──► discarded
**
** While the VERSION entry is the last in its log, a member converts its state
** as a trial, and reports the result to the leader. If its log already
** continues after the VERSION entry, the member waits until the entry right
** after VERSION is committed, and converts only if that entry accepts the
** version.
**
** Rule: a trial can be rolled back: the machine keeps the old state open, or
**       the member first saves that state in a durable snapshot.
** Rule: a member that cannot convert to an accepted version stops. It never
**       applies a later entry with the old code. */

#include <stdio.h>
#include <string.h>

#include "replica/common/activity.h"
#include "replica/log/log.h"
#include "replica/machine/machine.h"
#include "replica/snapshot/snapshot.h"
#include "replica/upgrade/internal.h"

static raft_index proposed_index (const struct replica *replica) {
  return replica_versions (replica)->value.proposed_index;
}

static bool is_trial (const struct replica *replica) {
  return replica_last (replica) == proposed_index (replica)
         && replica->leader != RAFT_ID_NONE && !replica->options.is_witness;
}

static void set_phase (struct replica *replica, enum upgrade_phase phase) {
  replica->upgrade->convert.phase = phase;
  replica_claim_if (replica, ACTIVITY_CONVERTED, phase > CONVERT_SAVING);
}

static bool has_old_state (const struct replica *replica) {
  return !replica_is_active (replica, ACTIVITY_REPLACED);
}

/* ---- requests to the machine ------------------------------------------- */

static void on_machine (struct machine_request *request) {
  struct replica *replica = request->owner;
  replica_enter (replica);
  replica_release (replica, ACTIVITY_CONVERT);
  request->message[sizeof request->message - 1] = '\0';
  if (request->status != RAFT_OK && request->message[0] == '\0') {
    (void)snprintf (request->message, sizeof request->message, "%s",
                    raft_error_text (request->status));
  }
  if (request->operation != MACHINE_PREPARE && request->status != RAFT_OK) {
    replica_stop (replica, request->status, request->message);
  } else if (request->operation == MACHINE_SWITCH) {
    replica_machine_switched (replica, request);
    replica_code_switched (replica);
  }
  replica_request_done (request);
  replica_leave (replica);
}

static void submit (struct replica *replica, enum machine_operation operation,
                    enum upgrade_phase phase) {
  struct upgrade_convert *convert = &replica->upgrade->convert;
  struct machine_request *request = &convert->request;
  set_phase (replica, phase);
  replica_claim (replica, ACTIVITY_CONVERT);
  request->is_cancelled = false;
  replica_machine_submit (replica, request, operation, on_machine);
}

static void prepare (struct replica *replica, bool closes_first) {
  const struct machine_versions *versions = replica_versions (replica);
  const struct decoded_version *proposed = &versions->proposed;
  struct upgrade_convert *convert = &replica->upgrade->convert;
  if (closes_first && convert->outcome != OUTCOME_YES) {
    /* Only a snapshot can roll back this trial. */
    raft_assert (replica_snapshot_index (replica) == proposed_index (replica));
  }
  convert->entry.index = versions->value.proposed_index;
  convert->entry.time = versions->value.proposed_time;
  convert->entry.random = versions->value.proposed_random;
  convert->request.entries = &convert->entry;
  convert->request.entry_count = 1;
  convert->request.version = (struct machine_version){
    proposed->number, proposed->code.hash, proposed->value.code.data,
    proposed->value.code.size
  };
  convert->request.closes_first = closes_first;
  /* Only the leader checks that the new code can restore its own snapshots.
  ** That is enough, because all members must have the same converted state. */
  convert->request.checks_restart
    = replica->upgrade->decide.stage == DECIDE_POLLING
      && !replica->upgrade->decide.has_passed_preflight;
  replica_claim_if (replica, ACTIVITY_REPLACED, closes_first);
  submit (replica, MACHINE_PREPARE, CONVERT_PREPARED);
}

void replica_convert_cancel (struct replica *replica) {
  replica->upgrade->convert.request.is_cancelled = true;
}

void replica_convert_reset (struct replica *replica) {
  struct upgrade_convert *convert = &replica->upgrade->convert;
  raft_assert (!replica_is_active (replica, ACTIVITY_CONVERT));
  set_phase (replica, CONVERT_IDLE);
  convert->outcome = OUTCOME_OPEN;
  replica_release (replica, ACTIVITY_REPLACED);
  replica_release (replica, ACTIVITY_DISCARD);
  convert->report_at = 0;
}

/* ---- converting before the leader has decided -------------------------- */

static void report (struct replica *replica,
                    enum wire_upgrade_subject subject) {
  const struct machine_request *request = &replica->upgrade->convert.request;
  struct wire_upgrade_report message = { .subject = subject };
  message.index = proposed_index (replica);
  message.hash = request->hash;
  message.text.data = (const uint8_t *)request->message;
  message.text.size = strlen (request->message);
  if (replica->leader == replica->identity.member) {
    message.term = replica->term;
    replica_decide_on_report (replica, replica->leader, &message);
  } else {
    replica_upgrade_send (replica, replica->leader, &message);
  }
}

static void save (struct replica *replica) {
  set_phase (replica, CONVERT_SAVING);
  /* The result of replica_snapshot is ignored. prepare_if_saved detects a
  ** failed snapshot later, because the newest snapshot's index has then not
  ** advanced. */
  (void)replica_snapshot (replica);
}

static void prepare_if_saved (struct replica *replica) {
  struct upgrade_convert *convert = &replica->upgrade->convert;
  if (replica_snapshot_index (replica) == proposed_index (replica)) {
    prepare (replica, true);
    return;
  }
  set_phase (replica, CONVERT_PREPARED);
  convert->request.status = RAFT_EIO;
  (void)snprintf (convert->request.message, sizeof convert->request.message,
                  "this upgrade needs a snapshot of the old state, and none "
                  "could be written: see last_error in the status");
}

static bool process_trial (struct replica *replica) {
  struct upgrade_convert *convert = &replica->upgrade->convert;
  int status = convert->request.status;
  if (convert->phase == CONVERT_IDLE) {
    if (replica_versions (replica)->proposed.value.closes_first) {
      save (replica);
    } else {
      prepare (replica, false);
    }
  } else if (convert->phase == CONVERT_SAVING) {
    if (replica_snapshot_is_asked (replica)) {
      return false;
    }
    prepare_if_saved (replica);
  } else if (status == RAFT_EBUSY && has_old_state (replica)) {
    save (replica);
  } else if (replica->now >= convert->report_at) {
    convert->report_at = replica->now + UPGRADE_REPEAT_US;
    report (replica,
            status == RAFT_OK ? WIRE_UPGRADE_READY : WIRE_UPGRADE_FAILED);
  } else {
    return false;
  }
  return true;
}

raft_time replica_convert_deadline (const struct replica *replica) {
  raft_time at = replica->upgrade->convert.report_at;
  return at > replica->now ? at : RAFT_TIME_MAX;
}

/* ---- acting on the leader's decision ----------------------------------- */

/* Stops a member that failed to convert to an accepted version. A majority of
** the members have converted their states with the same code. So if that code
** raises an error here, this member's state must differ from the majority's. */
static void stop_unconverted (struct replica *replica) {
  const struct machine_request *request = &replica->upgrade->convert.request;
  bool differs = request->status == RAFT_EAPPLY_FAILED;
  struct raft_detail why;
  int status = raft_fail (
    &why,
    differs ? RAFT_EDIVERGED
    : request->status == RAFT_ENOMEM ? RAFT_ENOMEM : RAFT_EMACHINE,
    "cannot change to version %llu (entry %llu); %s: %s",
    (unsigned long long)request->version.number,
    (unsigned long long)proposed_index (replica) + 1,
    differs ? "the others could, so start it with --replace-state"
            : "the next start tries again",
    request->message);
  report (replica, WIRE_UPGRADE_STOPPED);
  replica_stop (replica, status, why.text);
}

static bool process_yes (struct replica *replica) {
  struct upgrade_convert *convert = &replica->upgrade->convert;
  if (convert->phase == CONVERT_SWITCHED) {
    return false;
  }
  if (replica->options.is_witness) {
    set_phase (replica, CONVERT_SWITCHED);
  } else if (replica_is_active (replica, ACTIVITY_AHEAD)
             || !replica_machine_needs (replica,
                                        proposed_index (replica) + 1)) {
    set_phase (replica, CONVERT_SWITCHED);
    replica_claim (replica, ACTIVITY_REPLACED);
    replica_code_skip_ahead (replica);
  } else if (convert->phase == CONVERT_PREPARED
             && convert->request.status == RAFT_OK) {
    replica_claim (replica, ACTIVITY_REPLACED);
    submit (replica, MACHINE_SWITCH, CONVERT_SWITCHED);
  } else if (has_old_state (replica)) {
    /* The trial conversion failed or never ran. The upgrade is final now, so
    ** the old state can be closed before converting, which saves memory. */
    prepare (replica, true);
  } else {
    stop_unconverted (replica);
  }
  return true;
}

static bool process_no (struct replica *replica) {
  struct upgrade_convert *convert = &replica->upgrade->convert;
  if (convert->phase == CONVERT_PREPARED && !has_old_state (replica)) {
    set_phase (replica, CONVERT_DISCARDED);
    replica_code_reload (replica);
  } else if (convert->phase == CONVERT_PREPARED) {
    submit (replica, MACHINE_DISCARD, CONVERT_DISCARDED);
  } else if (replica_is_active (replica, ACTIVITY_AHEAD)
             && replica_machine_needs (replica, proposed_index (replica) + 1)) {
    replica_stop (replica, RAFT_EMACHINE, "the machine's own files have a "
                  "version that was refused, and the snapshot from before it "
                  "is lost: remove these files, and start again");
  } else if (replica_versions_reject (replica)) {
    replica_convert_reset (replica);
  } else {
    return false;
  }
  return true;
}

bool replica_process_convert (struct replica *replica) {
  const struct upgrade_convert *convert = &replica->upgrade->convert;
  if (convert->outcome == OUTCOME_NO) {
    return replica_may (replica, ACTIVITY_DISCARD) && process_no (replica);
  }
  if (!replica_may (replica, ACTIVITY_CONVERT)) {
    /* All commands of the cluster wait for this member's trial. */
    return convert->phase == CONVERT_IDLE && is_trial (replica)
           && replica_snapshot_give_way (replica);
  }
  if (convert->outcome == OUTCOME_YES) {
    return process_yes (replica);
  }
  return is_trial (replica) && !replica_is_active (replica, ACTIVITY_AHEAD)
         && process_trial (replica);
}

bool replica_convert_admits (struct replica *replica, struct raft_slice next) {
  struct upgrade_convert *convert = &replica->upgrade->convert;
  struct wire_entry entry;
  if (convert->outcome != OUTCOME_OPEN) {
    return convert->phase == CONVERT_SWITCHED
           && !replica_is_active (replica, ACTIVITY_INSTALL);
  }
  if (wire_entry_decode (next.data, next.size, &entry) != RAFT_OK
      || !wire_entry_is_intact (&entry)) {
    return true; /* the member will stop when it applies this damaged entry */
  }
  if (entry.kind == RAFT_ENTRY_SWITCH
      && wire_switch_is_yes (
        (struct wire_view){ entry.payload, entry.payload_size })) {
    convert->outcome = OUTCOME_YES;
  } else {
    convert->outcome = OUTCOME_NO;
    replica_claim (replica, ACTIVITY_DISCARD);
    replica_convert_cancel (replica);
  }
  return false;
}
