/* SPDX-License-Identifier: MIT
**
** state.c - opens and closes a member's state machine, and tracks which entries
** its state includes.
**
** That is not one index. The machine may be working on a batch beyond the
** applied index, and a machine with its own database may already hold later
** entries when it opens (the "held" index). Other parts ask this file for the
** index that they need, and tell it when a snapshot has replaced the state.
**
** Rule: a member stops if its machine's database is ahead of the log, because
**       that database belongs to another member or cluster. */

#include "replica/machine/machine.h"

#include <string.h>

#include "replica/common/activity.h"
#include "replica/internal.h"
#include "replica/log/log.h"
#include "replica/machine/internal.h"
#include "replica/members/members.h"
#include "replica/replies/hint.h"
#include "replica/replies/work.h"
#include "session/admit.h"
#include "session/keys.h"
#include "session/limits.h"
#include "wire/value.h"

/* A result buffer larger than this is freed after use instead of being
** reused. */
#define RESULTS_KEPT_BYTES (256 * RAFT_KIB)

/* ---- opening, closing -------------------------------------------------- */

static raft_index last_known (const struct replica *replica) {
  raft_index chosen = replica->machine->first_snapshot;
  raft_index last = replica_last (replica);
  return chosen > last ? chosen : last;
}

/* Returns whether the machine's own database, which includes the entries up to
** 'held', is newer than the backup from which this member was restored.
** Restoring a backup creates a snapshot followed by one new configuration
** entry. If the database already includes that entry's index, the machine got
** there by applying a different entry, in the old cluster. */
static bool is_past_backup (const struct replica *replica, raft_index held) {
  return replica_configuration (replica)->recovered != 0
         && held == replica->machine->first_snapshot + 1
         && held == replica_configuration_index (replica)
         && held == replica_last (replica);
}

/* The limit unapplied_bytes does not count the log that a member finds on its
** disk. Until that is applied, nobody knows whether it fills the memory, and so
** whether a new entry needs the flag 'is_full'. So new commands wait until
** then, and could not be answered sooner anyway. */
static void hold_commands (struct replica *replica) {
  if (replica->options.machine->room != MACHINE_UNMEASURED
      && replica_applied (replica) < replica_last (replica)) {
    replica->machine->stored_end = replica_last (replica);
    replica_work_hold (replica, true);
  }
}

/* Records the machine's answer to MACHINE_OPEN. Fails if opening failed, or if
** the state that the machine keeps on disk is ahead of the log. */
static int take_machine (struct replica *replica,
                         const struct machine_request *request,
                         struct raft_detail *detail) {
  memcpy (replica->machine->vm, request->vm, sizeof replica->machine->vm);
  replica->machine->vm[sizeof replica->machine->vm - 1] = '\0';
  if (request->status == RAFT_ENOT_FOUND && request->version.number == 0) {
    /* The member was started without a source file for its state machine. */
    return RAFT_OK;
  }
  if (request->status != RAFT_OK) {
    return raft_fail (detail, request->status, "%.*s",
                      (int)sizeof request->message - 1,
                      request->message[0] != '\0'
                        ? request->message
                        : raft_error_text (request->status));
  }
  if (request->held_index > last_known (replica)
      || is_past_backup (replica, request->held_index)) {
    return raft_fail (detail, RAFT_EMACHINE,
                      "the machine holds index %llu, the log ends at %llu: its "
                      "files are of another member or another cluster; give "
                      "it a new path",
                      (unsigned long long)request->held_index,
                      (unsigned long long)last_known (replica));
  }
  replica->machine->held_index = request->held_index;
  replica->machine->held_version = request->held_version;
  replica->machine->has_files = request->has_files;
  replica_machine_switched (replica, request);
  return RAFT_OK;
}

static void on_machine_opened (struct replica *replica,
                               const struct machine_request *request) {
  struct raft_detail why;
  int status = take_machine (replica, request, &why);
  if (status != RAFT_OK) {
    replica_stop (replica, status, why.text);
  }
  replica->machine->is_open = request->status == RAFT_OK;
  replica->machine->opened (
    replica, (struct wire_view){ request->bytes.data, request->bytes.size });
}

void replica_machine_submit (struct replica *replica,
                             struct machine_request *request,
                             enum machine_operation operation,
                             void (*done) (struct machine_request *request)) {
  request->operation = operation;
  request->bytes.size = 0;
  request->status = RAFT_OK;
  request->message[0] = '\0';
  request->done = done;
  request->owner = replica;
  replica->options.machine->submit (replica->options.machine, request);
}

static void on_life (struct machine_request *request) {
  struct replica *replica = request->owner;
  replica_enter (replica);
  if (request->operation == MACHINE_CLOSE) {
    replica->machine->is_closed = true;
  } else {
    replica_release (replica, ACTIVITY_OPEN);
    on_machine_opened (replica, request);
  }
  replica_leave (replica);
}

static void submit (struct replica *replica,
                    enum machine_operation operation) {
  struct machine_request *request = &replica->machine->life;
  request->operation = operation;
  request->owner = replica;
  request->done = on_life;
  replica->options.machine->submit (replica->options.machine, request);
}

void replica_machine_open (struct replica *replica,
                           const struct machine_version *version,
                           void (*done) (struct replica *replica,
                                         struct wire_view code)) {
  struct machine_request *request = &replica->machine->life;
  raft_assert (!replica_is_active (replica, ACTIVITY_OPEN));
  replica_claim (replica, ACTIVITY_OPEN);
  replica->machine->opened = done;
  hold_commands (replica);
  request->version = *version;
  request->held_index = request->held_version = 0;
  request->bytes.size = 0;
  request->status = RAFT_OK;
  request->message[0] = '\0';
  submit (replica, MACHINE_OPEN);
}

bool replica_machine_is_open (const struct replica *replica) {
  return replica->machine->is_open;
}

bool replica_machine_close (struct replica *replica) {
  struct replica_machine *machine = replica->machine;
  if (machine->apply.is_answered || machine->apply.is_returned) {
    replica_release (replica, ACTIVITY_APPLY); /* nobody needs the results */
  }
  if (replica_may (replica, ACTIVITY_CLOSE)) {
    replica_claim (replica, ACTIVITY_CLOSE);
    if (machine->is_open) {
      submit (replica, MACHINE_CLOSE);
    } else {
      machine->is_closed = true;
    }
  }
  return machine->is_closed;
}

/* ---- inspecting the machine's state ------------------------------------ */

raft_index replica_applied (const struct replica *replica) {
  return replica->machine->applied;
}

raft_time replica_work_us (const struct replica *replica) {
  return replica->machine->work_ns / 1000;
}

raft_time replica_applied_time (const struct replica *replica) {
  return replica->machine->applied_time;
}

raft_index replica_machine_index (const struct replica *replica) {
  const struct replica_machine *machine = replica->machine;
  return machine->apply.batch_end != 0 ? machine->apply.batch_end - 1
                                       : machine->applied;
}

raft_time replica_machine_time (const struct replica *replica) {
  const struct replica_apply *apply = &replica->machine->apply;
  return apply->batch_end != 0
           ? apply->plans[apply->batch_end - 1 - apply->next].time
           : replica->machine->applied_time;
}

raft_index replica_held_index (const struct replica *replica) {
  return replica->machine->held_index;
}

const struct session_table *replica_sessions (const struct replica *replica) {
  return &replica->machine->sessions;
}

bool replica_takes_snapshots (const struct replica *replica) {
  return !replica->machine->lacks_snapshots;
}

void replica_machine_note_snapshots (struct replica *replica, bool has_method) {
  replica->machine->lacks_snapshots = !has_method;
}

uint64_t replica_machine_hash (const struct replica *replica) {
  return replica->machine->hash;
}

const char *replica_machine_vm (const struct replica *replica) {
  return replica->machine->vm;
}

/* ---- support for upgrades ---------------------------------------------- */

raft_index replica_last_command (const struct replica *replica) {
  return replica->machine->last_command;
}

void replica_machine_switched (struct replica *replica,
                               const struct machine_request *request) {
  uint64_t version = request->version.number;
  replica->machine->version = version > 0 ? version : 1;
  replica->machine->hash = request->hash;
  replica_release (replica, ACTIVITY_SPOILED);
  replica->machine->admin_commands = request->signals.admin_commands;
  replica->machine->ticks.is_supported = request->signals.has_ticks;
  replica_claim_if (replica, ACTIVITY_TIMED, request->signals.has_ticks);
  replica_ticks_forget (replica);
  replica_claim_if (replica, ACTIVITY_AHEAD,
                    replica->machine->held_version > replica->machine->version);
}

/* ---- starting from a snapshot ------------------------------------------ */

void replica_machine_expect (struct replica *replica, raft_index snapshot) {
  replica->machine->first_snapshot = snapshot;
}

bool replica_machine_needs (const struct replica *replica, raft_index index) {
  return replica->machine->held_index < index
         || replica->options.replaces_state;
}

void replica_machine_was_reset (struct replica *replica) {
  replica->machine->held_index = 0;
  replica->machine->held_version = 0;
  replica_release (replica, ACTIVITY_AHEAD);
}

void replica_machine_continue (struct replica *replica, raft_index index,
                               raft_time time) {
  struct replica_machine *machine = replica->machine;
  raft_assert (machine->apply.next == machine->apply.end);
  machine->applied = machine->last_command = index;
  machine->applied_time = time;
  machine->apply.next = machine->apply.end = index + 1;
  replica_release (replica, ACTIVITY_SPOILED);
  replica_ticks_forget (replica);
}

void replica_machine_adopt (struct replica *replica,
                            const struct session_meta *meta,
                            struct session_table *old) {
  struct replica_machine *machine = replica->machine;
  if (session_meta_is_blank (meta)) {
    machine->last_command = 0;
  }
  *old = machine->sessions;
  machine->sessions = meta->sessions;
  machine->digest.hash = meta->hash;
  machine->digest.is_partial = meta->is_hash_partial;
  replica_versions_adopt (replica, meta->machine);
  if (meta->machine.size == 0) {
    /* The limit on the number of sessions is normally stored with a machine
    ** version. This snapshot has no version, so this member's options may
    ** apply, and their limit may have been lowered since the snapshot. */
    replica_machine_expire_excess (replica);
  }
}

void replica_machine_hash_from (struct replica *replica, raft_index index) {
  struct replica_machine *machine = replica->machine;
  if (machine->held_index > index || replica->options.is_witness) {
    machine->digest.is_partial = true;
  }
}

void replica_machine_describe (const struct replica *replica,
                               struct session_meta *meta) {
  meta->machine = replica_versions_stored (replica);
  meta->hash = replica->machine->digest.hash;
  meta->is_hash_partial = replica->machine->digest.is_partial;
}

unsigned replica_machine_admin_commands (const struct replica *replica) {
  return replica->machine->admin_commands;
}

/* A version with these semantics shows that every member can read an entry's
** flag 'is_full'. */
bool replica_machine_is_full (const struct replica *replica) {
  return replica->options.machine->room == MACHINE_FULL
         && replica->machine->versions.current.code.semantics
              >= WIRE_SEMANTICS_FULL_ENTRIES;
}

/* ---- results ----------------------------------------------------------- */

void replica_request_done (struct machine_request *request) {
  if (request->bytes.capacity > RESULTS_KEPT_BYTES) {
    raft_buffer_free (&request->bytes);
  }
}

/* Until this process has seen a result, each may have the largest size. */
size_t replica_expected_result_bytes (const struct replica *replica) {
  size_t seen = replica->machine->apply.result_bytes;
  return seen == 0 ? MACHINE_RESULT_MAX : seen;
}

/* apply.c drops results only at twice the limit, which leaves a wide margin for
** keys that have expired since a result was made. */
bool replica_stores_results (const struct replica *replica) {
  return replica->role == RAFT_LEADER
         && replica->machine->sessions.keys.bytes
              < replica->options.limits.key_bytes;
}
