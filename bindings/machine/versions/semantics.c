/* SPDX-License-Identifier: MIT
**
** semantics.c - finds the semantics under which a local file runs, by loading
** the file with ever newer ones (semantics.h). */

#include "bindings/machine/versions/semantics.h"

#include <string.h>

#include "bindings/machine/life.h"
#include "wire/machine_version.h"
#include "wire/value.h"

/* Returns whether a local file that has failed to load may need newer
** semantics. Without the sandbox, an error can have a passing cause, and a
** second attempt could replay old commands with another raft.kv. There, only
** the lack of raft.kv's method 'compact' counts. Only Lua's error text shows
** that, and stored logs rely on exactly this test for their semantics. */
static bool may_need_newer (const struct lua_machine *state,
                            const struct machine_request *request) {
  return state->has_raised && state->member_options->unversioned
         && request->version.number == 0
         && (state->member_options->sandbox
             || strstr (request->message, "'compact'") != NULL);
}

/* An unversioned file runs with the oldest semantics under which it loads. No
** member can have applied a command with that file under older semantics, and
** all members arrive at the same number. Any file that asks for newer semantics
** is loaded again with those, and so is one that opts out of rollback. */
static void open_loading (struct lua_machine *state,
                          struct machine_request *request) {
  size_t size = request->bytes.size;
  uint64_t *semantics = &state->options.semantics;
  *semantics
    = state->member_options->unversioned ? 1 : state->member_options->semantics;
  state->may_opt_out = false;
  for (;;) {
    bool has_tried = state->may_opt_out;
    state->asked_semantics = 0;
    request->bytes.size = size;
    machine_state_perform (state, request);
    if (state->asked_semantics > *semantics) {
      *semantics = state->asked_semantics;
    } else if (state->may_opt_out && !has_tried) {
      continue;
    } else if (!may_need_newer (state, request)) {
      return;
    } else if (*semantics < WIRE_SEMANTICS_DEFAULT) {
      ++*semantics;
    } else if (*semantics == WIRE_SEMANTICS
               || !state->member_options->sandbox) {
      return;
    } else if (*semantics < WIRE_SEMANTICS_OFFERED) {
      *semantics = WIRE_SEMANTICS_OFFERED;
    } else {
      ++*semantics;
    }
  }
}

/* Opens the local file under the newest semantics, in a Lua state of its own.
** Appends its code to request->bytes, or else the reason why it does not load,
** and then returns NULL. That is no failure of the request, because only a new
** cluster needs the offer. */
static struct lua_machine *open_offer (const struct lua_machine *running,
                                       struct machine_request *request) {
  struct binding_machine_options newest = *running->member_options;
  struct machine_request open = { .operation = MACHINE_OPEN };
  struct lua_machine *offer;
  newest.unversioned = false;
  newest.semantics = WIRE_SEMANTICS;
  offer = machine_state_new (&newest, running->active);
  if (offer == NULL) {
    request->status = RAFT_ENOMEM;
    return NULL;
  }
  raft_buffer_init (&open.bytes, &raft_memory_plain);
  open_loading (offer, &open);
  raft_buffer_free (&open.bytes);
  if (open.status != RAFT_OK) {
    request->status = wire_value_string (&request->bytes, open.message,
                                         strlen (open.message));
    machine_state_free (offer);
    return NULL;
  }
  request->status = raft_buffer_append (&request->bytes, offer->code.data,
                                        offer->code.size);
  /* 'newest' ends with this call */
  offer->member_options = running->member_options;
  return offer;
}

/* Under newer semantics a file may require other modules, or fail. So the
** offer for a new cluster comes from a real attempt. */
struct lua_machine *machine_open_running (struct lua_machine *state,
                                          struct machine_request *request) {
  open_loading (state, request);
  if (request->status != RAFT_OK || request->version.number != 0
      || !state->member_options->unversioned || !state->member_options->sandbox
      || state->semantics == WIRE_SEMANTICS) {
    return NULL;
  }
  return open_offer (state, request);
}
