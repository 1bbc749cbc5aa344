/* SPDX-License-Identifier: MIT
**
** snapshot.c - taking and restoring snapshots of a Lua state machine.
**
** The method snapshot() returns either a value, which is encoded at once, or a
** function, which is called for one piece after another while commands
** continue. The function is for states that are too large to be in memory
** twice; it must return the state at the time when it was made.
**
** If a snapshot fails, the machine continues without one. If restoring fails,
** the machine halts. */

#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "bindings/machine/state.h"
#include "bindings/value/value.h"

static void machine_body_digest (lua_State *L, struct machine_job *job) {
  if (!machine_push_method (L, "digest")
      && !machine_push_method (L, "snapshot")) {
    (void)luaL_error (L, "the machine has no method 'digest' or 'snapshot'");
  }
  lua_call (L, 1, 1);
  machine_encode_top (L, job);
}

static void encode_image (lua_State *L, struct lua_machine *self) {
  struct raft_detail detail = { "" };
  int status
    = binding_value_encode (L, lua_gettop (L), &self->image, &detail);
  if (status == RAFT_ENOMEM) {
    machine_halt (self, RAFT_ENOMEM, raft_error_text (status));
  }
  if (status != RAFT_OK) {
    (void)luaL_error (L, "the machine's snapshot cannot be encoded: %s",
                      detail.text);
  }
}

static void machine_body_snapshot (lua_State *L, struct machine_job *job) {
  if (!machine_push_method (L, "restore")
      || !machine_push_method (L, "snapshot")) {
    job->position = MACHINE_NO_METHOD;
    return;
  }
  lua_call (L, 1, 1);
  if (lua_isfunction (L, -1)) {
    machine_set_slot (L, MACHINE_SLOT_IMAGE);
  } else {
    encode_image (L, job->self);
  }
}

static void machine_body_pull (lua_State *L, struct machine_job *job) {
  size_t size;
  const char *piece;
  lua_pushvalue (L, MACHINE_SLOT_IMAGE);
  lua_call (L, 0, 1);
  if (lua_isnil (L, -1)) {
    return;
  }
  if (lua_type (L, -1) != LUA_TSTRING) {
    (void)luaL_error (L, "expected a string from the function that snapshot() "
                         "returned, got a %s", luaL_typename (L, -1));
  }
  piece = lua_tolstring (L, -1, &size);
  if (raft_buffer_append (&job->request->bytes, piece, size) != RAFT_OK) {
    machine_halt (job->self, RAFT_ENOMEM, raft_error_text (RAFT_ENOMEM));
  }
}

static void perform_digest (struct lua_machine *self,
                            struct machine_request *request) {
  struct machine_job job = { .self = self, .request = request };
  size_t start = request->bytes.size;
  int status = machine_protected_call (&job, machine_body_digest);
  if (status == RAFT_OK) {
    request->hash = raft_checksum (request->bytes.data + job.offset,
                                   request->bytes.size - job.offset, 0);
  } else if (status == RAFT_EAPPLY_FAILED) {
    machine_report_error (self, request);
    request->status = RAFT_EAPPLY_FAILED;
  } else {
    machine_report_halt (self, request);
  }
  request->bytes.size = start;
}

void machine_snapshot_free (struct lua_machine *self) {
  raft_buffer_free (&self->image);
  self->image_at = 0;
}

static void drop_snapshot (struct lua_machine *self) {
  machine_snapshot_free (self);
  if (self->L != NULL) {
    lua_pushnil (self->L);
    lua_replace (self->L, MACHINE_SLOT_IMAGE);
  }
}

/* Sets the status of the request from the result of a protected call. */
static void set_status (struct lua_machine *self,
                        struct machine_request *request, int status) {
  if (status == RAFT_EAPPLY_FAILED) {
    machine_report_error (self, request);
    request->status = RAFT_EAPPLY_FAILED;
  } else if (status != RAFT_OK) {
    machine_report_halt (self, request);
  }
  if (status != RAFT_OK) {
    drop_snapshot (self);
  }
}

/* Moves a value that a protected call has stored in the table of slots to its
** place on the stack. */
static void fetch_slot (struct lua_machine *self, int slot) {
  lua_State *L = self->L;
  self->limit = UINT64_MAX; /* an error could not be caught here */
  machine_push_slots (L);
  lua_rawgeti (L, -1, slot);
  lua_replace (L, slot);
  lua_pushnil (L);
  lua_rawseti (L, -2, slot);
  lua_settop (L, MACHINE_SLOT_COUNT);
  self->limit = self->options.memory_bytes;
}

static void take (struct lua_machine *self,
                  struct machine_request *request) {
  struct machine_job job = { .self = self, .request = request };
  uint8_t head = MACHINE_IMAGE_VALUE;
  int status;
  drop_snapshot (self);
  status = raft_buffer_append (&self->image, &head, 1);
  if (status == RAFT_OK) {
    status = machine_protected_call (&job, machine_body_snapshot);
  }
  set_status (self, request, status);
  if (job.position == MACHINE_NO_METHOD) {
    drop_snapshot (self);
    request->status = RAFT_ENO_METHOD;
    (void)snprintf (request->message, sizeof request->message,
                    "the machine takes no snapshots: expected the methods "
                    "'snapshot' and 'restore'");
  } else if (status == RAFT_OK) {
    fetch_slot (self, MACHINE_SLOT_IMAGE);
    if (lua_isfunction (self->L, MACHINE_SLOT_IMAGE)) {
      self->image.data[0] = MACHINE_IMAGE_PIECES;
    }
  }
}

/* Calls the function until its strings fill one piece. */
static int call_pieces (struct lua_machine *self,
                        struct machine_request *request) {
  struct machine_job job = { .self = self, .request = request };
  int status = RAFT_OK;
  size_t before;
  do {
    before = request->bytes.size;
    status = machine_protected_call (&job, machine_body_pull);
  } while (status == RAFT_OK && request->bytes.size > before
           && request->bytes.size < MACHINE_PIECE_MAX / 2);
  return status;
}

static void pull (struct lua_machine *self,
                  struct machine_request *request) {
  size_t left = self->image.size - self->image_at;
  size_t size = left < MACHINE_PIECE_MAX ? left : MACHINE_PIECE_MAX;
  int status = RAFT_OK;
  request->bytes.size = 0;
  if (size > 0) {
    status = raft_buffer_append (&request->bytes,
                                 self->image.data + self->image_at, size);
    self->image_at += size;
  } else if (self->image.size > 0
             && self->image.data[0] == MACHINE_IMAGE_PIECES) {
    status = call_pieces (self, request);
  }
  set_status (self, request, status);
  if (status == RAFT_OK && request->bytes.size == 0) {
    drop_snapshot (self);
  }
}

/* If new() fails, there is no instance to continue with, so the machine
** halts. */
static void make_instance (struct lua_machine *self,
                           struct machine_request *request) {
  struct machine_job job = { .self = self, .request = request };
  int status;
  drop_snapshot (self);
  status = machine_protected_call (&job, machine_body_new);
  if (status == RAFT_EAPPLY_FAILED) {
    machine_report_error (self, request);
    machine_halt (self, RAFT_EMACHINE, request->message);
    status = RAFT_EMACHINE;
  }
  set_status (self, request, status);
  if (status == RAFT_OK) {
    fetch_slot (self, MACHINE_SLOT_INSTANCE);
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
  set_status (self, request, status);
  drop_snapshot (self);
}

void machine_perform_snapshot (struct lua_machine *self,
                               struct machine_request *request) {
  switch (request->operation) {
    case MACHINE_DIGEST: perform_digest (self, request); break;
    case MACHINE_SNAPSHOT: take (self, request); break;
    case MACHINE_PULL: pull (self, request); break;
    case MACHINE_DROP: drop_snapshot (self); break;
    case MACHINE_RESTORE: make_instance (self, request); break;
    case MACHINE_PUSH: push (self, request); break;
    default: restored (self, request); break;
  }
}
