/* SPDX-License-Identifier: MIT
**
** normalise.c - restores a snapshot and saves it again until its hash is
** stable, so that members with equal states get equal hashes. This file handles
** snapshots that are taken without forking. A child process that takes a
** snapshot does the same work itself (freeze.c).
**
** Commands have to wait during this work, so a member requests the work only
** after the state hashes of members have differed. The snapshot is restored in
** a second Lua state, because restore() may change variables that all instances
** of the machine in one Lua state share. A machine without the sandbox is never
** restored in this way, because its code could change the machine's files. */

#include "bindings/machine/versions/normalise.h"

#include "bindings/machine/life.h"
#include "os/memory.h"

#define ROUND_TRIPS 2

static bool perform (struct lua_machine *trial,
                     struct machine_request *request,
                     enum machine_operation operation) {
  request->operation = operation;
  machine_state_perform (trial, request);
  return request->status == RAFT_OK;
}

/* Opens an empty machine with the running code, and starts a restore. */
static bool begin_restore (struct lua_machine *trial,
                           const struct lua_machine *running) {
  struct machine_request request
    = { .version = machine_state_version (running) };
  return perform (trial, &request, MACHINE_OPEN)
         && perform (trial, &request, MACHINE_RESTORE);
}

static bool push (struct lua_machine *trial, const struct raft_buffer *bytes) {
  struct machine_entry piece = { .payload = bytes->data,
                                 .payload_size = bytes->size };
  struct machine_request request = { .entries = &piece, .entry_count = 1 };
  return bytes->size == 0 || perform (trial, &request, MACHINE_PUSH);
}

/* Completes the restore in 'trial', and encodes the restored state into
** 'snapshot'. Returns the hash of that state, or 0 after a failure. */
static uint64_t save_restored (struct lua_machine *trial,
                               struct raft_buffer *snapshot) {
  struct machine_request request = { .state.is_compared = true };
  struct raft_buffer *piece = &request.bytes;
  bool ok;
  raft_buffer_init (piece, &raft_memory_plain);
  snapshot->size = 0;
  ok = perform (trial, &request, MACHINE_RESTORED)
       && perform (trial, &request, MACHINE_SNAPSHOT);
  do {
    ok = ok && perform (trial, &request, MACHINE_PULL)
         && raft_buffer_append (snapshot, piece->data, piece->size) == RAFT_OK;
  } while (ok && (piece->size > 0 || request.state.progress != MACHINE_AT_END));
  raft_buffer_free (piece);
  return ok && request.state.evidence == MACHINE_EVIDENCE_WEAK ? request.hash
                                                               : 0;
}

/* Restores and saves the state until that leaves its hash unchanged, and
** returns that hash. Returns 0 after a failure, or if the hash changes in all
** ROUND_TRIPS attempts. 'hash' is the hash of the snapshot whose pieces 'trial'
** has already received. */
static uint64_t stable_hash (struct lua_machine *trial,
                             const struct lua_machine *running, uint64_t hash) {
  struct raft_buffer snapshot;
  uint64_t before;
  int count = 0;
  raft_buffer_init (&snapshot, &raft_memory_plain);
  do {
    before = hash;
    hash = save_restored (trial, &snapshot);
  } while (hash != 0 && hash != before && ++count < ROUND_TRIPS
           && begin_restore (trial, running) && push (trial, &snapshot));
  raft_buffer_free (&snapshot);
  return hash == before ? hash : 0;
}

static bool is_wanted (const struct lua_machine *running,
                       const struct machine_request *request) {
  return request->operation == MACHINE_SNAPSHOT && request->status == RAFT_OK
         && request->state.must_normalise && !request->state.is_forked
         && running->options.sandbox
         && os_spare_memory ("") / 2 > running->bytes;
}

static void end (struct lua_machine **trial) {
  machine_state_free (*trial);
  *trial = NULL;
}

void machine_normalise (struct lua_machine **trial, struct lua_machine *running,
                        struct machine_request *request) {
  struct machine_state_request *state = &request->state;
  if (*trial != NULL && request->operation == MACHINE_PULL) {
    if (request->status != RAFT_OK || !push (*trial, &request->bytes)) {
      end (trial);
    } else if (running->frozen == NULL
               && state->evidence == MACHINE_EVIDENCE_WEAK) {
      state->restored_hash = stable_hash (*trial, running, request->hash);
    }
  }
  if (*trial != NULL
      && (running->frozen == NULL || request->operation == MACHINE_SNAPSHOT)) {
    end (trial);
  }
  if (is_wanted (running, request)) {
    *trial = machine_state_new (running->member_options, running->active);
    if (*trial != NULL && !begin_restore (*trial, running)) {
      end (trial);
    }
  }
}
