/* SPDX-License-Identifier: MIT
**
** snapshot.c - dispatches the snapshot requests of a Lua state machine, and
** restores snapshots. The code that takes snapshots is in freeze/.
**
** If taking a snapshot fails, the machine continues without that snapshot. If
** restoring fails, the machine halts. */

#include "bindings/machine/freeze/freeze.h"

void machine_snapshot_free (struct lua_machine *self) {
  machine_frozen_free (self);
  machine_copy_free (&self->links.copy);
  raft_buffer_free (&self->image);
  self->image_at = 0;
}

void machine_snapshot_drop (struct lua_machine *self) {
  machine_snapshot_free (self);
  if (self->L != NULL) {
    lua_pushnil (self->L);
    lua_replace (self->L, MACHINE_SLOT_IMAGE);
  }
}

void machine_snapshot_status (struct lua_machine *self,
                              struct machine_request *request, int status) {
  if (status == RAFT_EAPPLY_FAILED) {
    machine_report_error (self, request);
    request->status = RAFT_EAPPLY_FAILED;
  } else if (status != RAFT_OK) {
    machine_report_halt (self, request);
  }
  if (status != RAFT_OK) {
    machine_snapshot_drop (self);
  }
}

void machine_fetch_slot (struct lua_machine *self, int slot) {
  lua_State *L = self->L;
  /* Lift the memory limit, because a memory error could not be caught here. */
  self->limit = UINT64_MAX;
  machine_push_slots (L);
  lua_rawgeti (L, -1, slot);
  lua_replace (L, slot);
  lua_pushnil (L);
  lua_rawseti (L, -2, slot);
  lua_settop (L, MACHINE_SLOT_COUNT);
  self->limit = self->options.memory_bytes;
}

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
}
