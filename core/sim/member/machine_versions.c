/* SPDX-License-Identifier: MIT
**
** machine_versions.c - the key-value test machine ("register machine"),
** extended so that it can be upgraded. It also asserts that the member sends
** requests in the order that port/machine.h promises. */

#include "sim/member/machine_versions.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/checksum.h"
#include "base/panic.h"
#include "sim/member/machine.h"
#include "wire/machine_version.h"
#include "wire/value.h"

/* size of the first field of a snapshot: the lineage, a number that every
** upgrade changes (machine_versions.h) */
#define LINEAGE_BYTES 8
/* The first lineage of SIM_EDITION_RENAMED. No upgrade gives this number.
** Hashes leave its bit out, since states may differ before version 1. */
#define ODD_LINEAGE ((uint64_t)1 << 32)

struct instance {
  uint64_t version; /* 0: closed */
  enum sim_edition edition;
  uint64_t lineage;
};

struct upgradable {
  struct machine machine;
  struct machine *registers;
  raft_id member;
  enum sim_edition file;
  bool has_code;
  struct instance running;
  struct instance prepared;
  bool is_frozen;
  /* how many more MACHINE_PREFLIGHT requests the trial run of an upgrade takes
  ** to finish; 0: no trial is running */
  uint64_t preflight_polls;
  int preflight_status;
  uint8_t image[LINEAGE_BYTES];
  size_t image_at;
};

/* ---- code -------------------------------------------------------------- */

const char *sim_edition_name (enum sim_edition edition) {
  static const char *const names[SIM_EDITION_NONE]
    = { "first",  "second",  "third",    "in_place",
        "raises", "endless", "unsteady", "renamed" };
  return names[edition];
}

int sim_edition_encode (struct raft_buffer *out, struct wire_view name) {
  int status = wire_value_map (out, 1);
  status |= wire_value_string (out, "name", 4);
  return status | wire_value_string (out, name.data, name.size);
}

static struct wire_view name_of (enum sim_edition edition) {
  const char *name = sim_edition_name (edition);
  return (struct wire_view){ (const uint8_t *)name, strlen (name) };
}

enum sim_edition sim_edition_of (struct wire_view bytes) {
  struct wire_code code;
  if (wire_code_decode (bytes, &code) != RAFT_OK) {
    return SIM_EDITION_NONE;
  }
  for (enum sim_edition i = 0; i < SIM_EDITION_NONE; i++) {
    struct wire_view name = name_of (i);
    if (wire_key_compare (name.data, name.size, code.name.data, code.name.size)
        == 0) {
      return i == SIM_EDITION_RENAMED ? SIM_EDITION_FIRST : i;
    }
  }
  return SIM_EDITION_NONE;
}

static struct instance instance_of (const struct machine_version *version) {
  struct wire_view code = { version->code, version->code_size };
  return (struct instance){ version->number, sim_edition_of (code), 0 };
}

/* Members may apply commands with the files FIRST and RENAMED side by side, so
** these ignore the odd lineage. It shows if it reaches a new cluster's code. */
static uint64_t lineage_of (const struct instance *state) {
  return state->edition == SIM_EDITION_FIRST && state->lineage == ODD_LINEAGE
           ? 0 : state->lineage;
}

/* The offer for a new cluster. */
static int encode_newer (struct raft_buffer *out) {
  struct wire_view name = name_of (SIM_EDITION_THIRD);
  int status = wire_value_map (out, 2);
  status |= wire_value_string (out, "name", 4);
  status |= wire_value_string (out, name.data, name.size);
  status |= wire_value_string (out, "semantics", 9);
  return status | wire_value_unsigned (out, WIRE_SEMANTICS_OFFERED);
}

/* ---- requests ---------------------------------------------------------- */

static void pass_on (struct upgradable *self, struct machine_request *request) {
  self->registers->perform (self->registers, request);
}

static void perform_open (struct upgradable *self,
                          struct machine_request *request) {
  raft_assert (!self->is_frozen);
  pass_on (self, request);
  self->running.version = self->prepared.version = 0;
  if (request->version.number != 0) {
    self->running = instance_of (&request->version);
  } else if (self->file == SIM_EDITION_NONE) {
    request->status = RAFT_ENOT_FOUND;
  } else {
    self->running = (struct instance){ 1, self->file, 0 };
    if (self->file == SIM_EDITION_RENAMED) {
      self->running = (struct instance){ 1, SIM_EDITION_FIRST, ODD_LINEAGE };
    }
    if (self->has_code) {
      request->status = sim_edition_encode (&request->bytes,
                                            name_of (self->file));
      request->status |= encode_newer (&request->bytes);
    }
  }
}

static void perform_entries (struct upgradable *self,
                             struct machine_request *request) {
  const struct machine_entry *entries = request->entries;
  struct machine_result *results = request->results;
  struct raft_buffer *out = &request->bytes;
  size_t count = request->entry_count;
  request->entry_count = 1;
  for (size_t i = 0; i < count && request->status == RAFT_OK; i++) {
    size_t offset = out->size;
    int status = wire_value_array (out, 4);
    status |= wire_value_unsigned (out, self->running.version);
    status |= wire_value_unsigned (out, self->running.edition);
    status |= wire_value_unsigned (out, lineage_of (&self->running));
    request->entries = &entries[i];
    request->results = &results[i];
    pass_on (self, request);
    request->status |= status;
    if (results[i].status == RAFT_OK) {
      results[i].offset = offset;
      results[i].size = out->size - offset;
    }
  }
  request->entries = entries;
  request->results = results;
  request->entry_count = count;
}

static uint64_t hash_of (struct upgradable *self,
                         const struct instance *state) {
  struct machine_request request = { .operation = MACHINE_DIGEST };
  pass_on (self, &request);
  return request.hash ^ raft_mix ((uint32_t)state->lineage);
}

static void perform_prepare (struct upgradable *self,
                             struct machine_request *request) {
  struct instance next = instance_of (&request->version);
  uint64_t salt = request->entries[0].random + request->entries[0].time;
  raft_assert (!self->is_frozen && self->prepared.version == 0);
  if (next.edition == SIM_EDITION_IN_PLACE && !request->closes_first) {
    request->status = RAFT_EBUSY;
    return;
  }
  salt += next.edition == SIM_EDITION_UNSTEADY ? self->member : 0;
  salt += lineage_of (&self->running);
  next.lineage = (uint32_t)raft_mix (raft_mix (salt) + self->running.edition);
  if (request->closes_first) {
    self->running.version = 0;
  }
  if (request->is_cancelled) {
    request->status = RAFT_ECANCELLED;
  } else if (next.edition == SIM_EDITION_RAISES
             || next.edition == SIM_EDITION_NONE) {
    request->status = RAFT_EAPPLY_FAILED;
    (void)snprintf (request->message, sizeof request->message,
                    "migrate has raised an error");
  } else {
    self->prepared = next;
    request->hash = hash_of (self, &next);
  }
}

/* Simulates the trial run of an upgrade, which a real member performs in a
** forked process. Members with even ids act as if they could not fork. */
static void perform_preflight (struct upgradable *self,
                               struct machine_request *request) {
  if (request->version.number != 0) {
    enum sim_edition edition = instance_of (&request->version).edition;
    raft_assert (self->preflight_polls == 0 && !self->is_frozen);
    if (self->member % 2 == 0) {
      request->status = RAFT_EUNSUPPORTED;
      return;
    }
    self->preflight_polls = edition == SIM_EDITION_ENDLESS
                              ? UINT64_MAX : 1 + request->entries[0].random % 8;
    self->preflight_status = edition == SIM_EDITION_RAISES ? RAFT_EAPPLY_FAILED
                                                           : RAFT_OK;
  }
  raft_assert (self->preflight_polls > 0);
  self->preflight_polls = request->is_cancelled ? 0 : self->preflight_polls - 1;
  request->status = request->is_cancelled ? RAFT_ECANCELLED
                    : self->preflight_polls > 0 ? RAFT_EBUSY
                                                : self->preflight_status;
  (void)snprintf (request->message, sizeof request->message,
                  "migrate has raised an error");
}

/* ---- snapshots --------------------------------------------------------- */

static void perform_pull (struct upgradable *self,
                          struct machine_request *request) {
  if (self->image_at == 0) {
    self->image_at = LINEAGE_BYTES;
    request->status = raft_buffer_append (&request->bytes, self->image,
                                          LINEAGE_BYTES);
    return;
  }
  pass_on (self, request);
  self->is_frozen = request->bytes.size > 0;
  request->hash ^= raft_mix ((uint32_t)raft_load_u64 (self->image));
}

static void perform_push (struct upgradable *self,
                          struct machine_request *request) {
  const struct machine_entry *piece = request->entries;
  struct machine_entry rest = *piece;
  while (self->image_at < LINEAGE_BYTES && rest.payload_size > 0) {
    self->image[self->image_at++] = *rest.payload++;
    rest.payload_size--;
  }
  self->running.lineage = raft_load_u64 (self->image);
  request->entries = &rest;
  pass_on (self, request);
  request->entries = piece;
}

static void perform_running (struct upgradable *self,
                             struct machine_request *request) {
  enum machine_operation operation = request->operation;
  if (self->running.version == 0) {
    /* Only the simulator's checks may query a closed machine. */
    raft_assert (operation == MACHINE_DIGEST);
    request->status = RAFT_EMACHINE;
    return;
  }
  raft_assert (self->prepared.version == 0 || operation == MACHINE_QUERY
               || operation == MACHINE_DIGEST);
  switch (operation) {
    case MACHINE_APPLY:
    case MACHINE_QUERY: perform_entries (self, request); break;
    case MACHINE_DIGEST: request->hash = hash_of (self, &self->running); break;
    case MACHINE_PREPARE: perform_prepare (self, request); break;
    case MACHINE_PULL: perform_pull (self, request); break;
    case MACHINE_PUSH: perform_push (self, request); break;
    default:
      raft_store_u64 (self->image, self->running.lineage);
      self->image_at = 0;
      self->is_frozen = operation == MACHINE_SNAPSHOT;
      pass_on (self, request);
      break;
  }
}

static void perform (struct machine *machine, struct machine_request *request) {
  struct upgradable *self = (struct upgradable *)(void *)machine;
  request->status = RAFT_OK;
  switch (request->operation) {
    case MACHINE_OPEN: perform_open (self, request); break;
    case MACHINE_SWITCH:
      raft_assert (self->prepared.version != 0);
      self->running = self->prepared;
      self->prepared.version = 0;
      /* Like OPEN, SWITCH reports a hash of the code. Here it is always 1. */
      request->hash = 1;
      break;
    case MACHINE_PREFLIGHT: perform_preflight (self, request); break;
    case MACHINE_DISCARD: self->prepared.version = 0; break;
    case MACHINE_CLOSE: self->running.version = 0; break;
    default: perform_running (self, request); break;
  }
}

static void release (struct machine *machine) {
  struct upgradable *self = (struct upgradable *)(void *)machine;
  self->registers->free (self->registers);
  free (self);
}

struct machine *sim_machine_versions_new (raft_id member, enum sim_edition file,
                                          bool has_code) {
  struct upgradable *self = calloc (1, sizeof *self);
  if (self == NULL || (self->registers = sim_register_new (false)) == NULL) {
    free (self);
    return NULL;
  }
  self->machine.perform = perform;
  self->machine.free = release;
  self->member = member;
  self->file = file;
  self->has_code = has_code;
  return &self->machine;
}
