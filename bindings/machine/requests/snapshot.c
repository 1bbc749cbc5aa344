/* SPDX-License-Identifier: MIT
**
** snapshot.c - dispatches the snapshot requests of a Lua state machine, and
** restores snapshots. The code that takes snapshots is in freeze/.
**
** If snapshot() raises an error or the child process fails, the machine
** continues without that snapshot. A fatal error in the member's own process
** (common/halt.h) still halts the machine, and so does any failure of a
** restore. */

#include "bindings/machine/call/call.h"
#include "bindings/machine/call/methods.h"
#include "bindings/machine/common/halt.h"
#include "bindings/machine/common/slots.h"
#include "bindings/machine/encode/format.h"
#include "bindings/machine/freeze/freeze.h"
#include "bindings/machine/links/image.h"
#include "bindings/machine/requests/requests.h"

/* Begins a restore by replacing the machine's instance with the result of
** new(). If new() fails, there is no instance to continue with, so the machine
** halts. */
static void make_instance (struct lua_machine *self,
                           struct machine_request *request) {
  struct machine_job job = { .self = self, .request = request };
  int status;
  machine_snapshot_drop (self);
  status = machine_protected_call (&job, machine_body_new);
  if (status == RAFT_EAPPLY_FAILED) {
    machine_report_error (self, request);
    machine_halt (self, RAFT_EMACHINE, request->message);
    status = RAFT_EMACHINE;
  }
  machine_snapshot_status (self, request, status);
  if (status == RAFT_OK) {
    machine_fetch_slot (self, MACHINE_SLOT_INSTANCE);
  }
}

static void push (struct lua_machine *self,
                  struct machine_request *request) {
  const struct machine_entry *piece = &request->entries[0];
  if (raft_buffer_append (&self->image, piece->payload, piece->payload_size)
      != RAFT_OK) {
    machine_halt (self, RAFT_ENOMEM, "no memory for the snapshot");
    machine_report_halt (self, request);
  }
}

static void restored (struct lua_machine *self,
                      struct machine_request *request) {
  struct machine_job job = { .self = self, .request = request };
  int status;
  if (self->image.size < 1
      || (self->image.data[0] != MACHINE_IMAGE_VALUE
          && self->image.data[0] != MACHINE_IMAGE_LINKED
          && self->image.data[0] != MACHINE_IMAGE_GRAPH
          && self->image.data[0] != MACHINE_IMAGE_PIECES)) {
    machine_halt (self, RAFT_EMACHINE,
                  "expected a snapshot of a Lua machine, got another");
    machine_report_halt (self, request);
    return;
  }
  status = machine_protected_call (&job, machine_body_restore);
  if (status == RAFT_EAPPLY_FAILED) {
    machine_report_error (self, request);
    machine_halt (self, RAFT_EMACHINE, request->message);
    status = RAFT_EMACHINE;
  }
  machine_snapshot_status (self, request, status);
  machine_snapshot_drop (self);
}

void machine_perform_snapshot (struct lua_machine *self,
                               struct machine_request *request) {
  switch (request->operation) {
    case MACHINE_DIGEST: machine_view (self, request); break;
    case MACHINE_SNAPSHOT: machine_freeze (self, request); break;
    case MACHINE_PULL: machine_frozen_pull (self, request); break;
    case MACHINE_DROP: machine_snapshot_drop (self); break;
    case MACHINE_RESTORE: make_instance (self, request); break;
    case MACHINE_PUSH: push (self, request); break;
    default: restored (self, request); break;
  }
  if (request->state.is_optional && self->halted != RAFT_OK && !self->is_spoiled
      && request->state.in_background && self->options.sandbox) {
    self->is_spoiled = request->state.has_halted = true;
    request->status = RAFT_EAPPLY_FAILED;
  }
}
