/* SPDX-License-Identifier: MIT
**
** halt.c - records why a machine has halted (halt.h), and recognises the errors
** that halt it. */

#include "bindings/machine/common/halt.h"

#include <stdio.h>
#include <string.h>

void machine_halt (struct lua_machine *self, int status, const char *why) {
  if (self->halted == RAFT_OK) {
    self->halted = status;
    (void)snprintf (self->why, sizeof self->why, "%s", why);
  }
}

void machine_halt_memory (struct lua_machine *self) {
  char why[100];
  (void)snprintf (why, sizeof why,
                  "the machine needs more than its limit of %llu bytes",
                  (unsigned long long)self->options.memory_bytes);
  machine_halt (self, RAFT_ENOMEM, why);
}

bool machine_ends_with (lua_State *L, int index, const char *words) {
  size_t size, length = strlen (words);
  const char *message;
  if (lua_type (L, index) != LUA_TSTRING) {
    return false;
  }
  message = lua_tolstring (L, index, &size);
  return size >= length && strcmp (message + size - length, words) == 0;
}

/* Recognises an out-of-memory error by its message, because Lua 5.3 reports a
** failed buffer allocation as an ordinary error. */
bool machine_lacks_memory (lua_State *L, int index) {
  return machine_ends_with (L, index, "not enough memory")
         || machine_ends_with (L, index,
                               "not enough memory for buffer allocation");
}

void machine_halt_unhandled (lua_State *L, struct lua_machine *self,
                             int index) {
  bool is_imitation = self->imitates_lack && self->refused_size == 0;
  self->imitates_lack = false;
  if (!machine_lacks_memory (L, index)) {
    machine_halt (self, RAFT_EMACHINE, MACHINE_STACK_FULL);
  } else if (!is_imitation) {
    machine_halt_memory (self);
  }
}

void machine_report_halt (struct lua_machine *self,
                          struct machine_request *request) {
  request->status = self->halted;
  (void)snprintf (request->message, sizeof request->message, "%s", self->why);
}
