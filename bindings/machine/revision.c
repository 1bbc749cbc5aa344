/* SPDX-License-Identifier: MIT
**
** revision.c - finds the revision of the sandbox (the "semantics") under which
** a local file runs. */

#include "bindings/machine/revision.h"

#include <string.h>

#include "wire/machine_version.h"

/* Ends machine_file_has_signals for a file with an endless loop. */
#define ASKING_INSTRUCTIONS 20000000

/* Returns whether a local file that has failed to load may need newer
** semantics. Without the sandbox, an error can have a passing cause, and a
** second attempt could replay old commands with another raft.kv. There, only
** the lack of raft.kv's method 'compact' counts. */
static bool may_need_newer (const struct lua_machine *state,
                            const struct machine_request *request) {
  return state->has_raised && state->given->unversioned
         && request->version.number == 0
         && (state->given->sandbox
             || strstr (request->message, "'compact'") != NULL);
}

/* An unversioned file runs with the oldest semantics under which it loads. No
** member can have applied a command with that file under older semantics, and
** all members arrive at the same number. Any file that asks for newer semantics
** is loaded again with those. */
static void open_loading (struct lua_machine *state,
                          struct machine_request *request) {
  size_t size = request->bytes.size;
  uint64_t *semantics = &state->options.semantics;
  *semantics = state->given->unversioned ? 1 : state->given->semantics;
  for (;;) {
    state->asked_semantics = 0;
    request->bytes.size = size;
    machine_state_perform (state, request);
    if (state->asked_semantics > *semantics) {
      *semantics = state->asked_semantics;
    } else if (!may_need_newer (state, request)) {
      return;
    } else if (*semantics < WIRE_SEMANTICS_DEFAULT) {
      ++*semantics;
    } else if (*semantics == WIRE_SEMANTICS || !state->given->sandbox) {
      return;
    } else if (*semantics < WIRE_SEMANTICS_OFFERED) {
      *semantics = WIRE_SEMANTICS_OFFERED;
    } else {
      ++*semantics;
    }
  }
}

/* Opens the local file in a Lua state of its own. If that succeeds, appends the
** file's code to 'out', and returns whether the machine has signals. */
static bool try_file (const struct binding_machine_options *options,
                      struct raft_buffer *out) {
  struct machine_request request = { .operation = MACHINE_OPEN };
  lua_State *active = NULL;
  struct lua_machine *state = machine_state_new (options, &active);
  bool has_signals = false;
  raft_buffer_init (&request.bytes, &raft_memory_plain);
  if (state != NULL) {
    open_loading (state, &request);
    if (request.status == RAFT_OK) {
      has_signals = state->has_signals;
      (void)raft_buffer_append (out, request.bytes.data, request.bytes.size);
    }
  }
  raft_buffer_free (&request.bytes);
  machine_state_free (state);
  return has_signals;
}

/* Under newer semantics a file may require other modules, or fail. So each
** offer for a new cluster comes from a real attempt. */
void machine_open_running (struct lua_machine *state,
                           struct machine_request *request) {
  struct binding_machine_options newer = *state->given;
  open_loading (state, request);
  if (request->status != RAFT_OK || request->version.number != 0
      || !newer.unversioned || !newer.sandbox) {
    return;
  }
  newer.unversioned = false;
  for (newer.semantics = WIRE_SEMANTICS_OFFERED;
       newer.semantics <= WIRE_SEMANTICS; newer.semantics++) {
    if (newer.semantics > state->semantics) {
      (void)try_file (&newer, &request->bytes);
    }
  }
}

bool machine_file_has_signals (const struct binding_machine_options *given) {
  struct binding_machine_options options = *given;
  struct raft_buffer unused;
  bool has_signals;
  options.describes = true;
  options.instructions = ASKING_INSTRUCTIONS;
  raft_buffer_init (&unused, &raft_memory_plain);
  has_signals = try_file (&options, &unused);
  raft_buffer_free (&unused);
  return has_signals;
}
