/* SPDX-License-Identifier: MIT
**
** machine.c - state machines in Lua for simulated members.
**
** Each time a simulated member starts, it gets a state machine with a new
** lua_State, which is freed when the member stops or crashes. A state machine
** that fails ends the run with the violation "machine", because that is a bug
** in the machine and not an effect of an injected fault.
**
** Members exchange the name of their Lua VM when they connect. Simulated
** members report a fixed name, so that trace hashes do not depend on the Lua
** version.
**
** If an assertion fails inside a state machine, the simulator catches the
** failure with a longjmp. The only Lua frames that this skips belong to that
** machine's lua_State, which is therefore never used again, not even for
** lua_close. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/checksum.h"
#include "bindings/machine/machine.h"
#include "bindings/sim/sim.h"
#include "bindings/system/time_limit.h"
#include "sim/member/member.h"

struct lua_provider {
  struct sim_provider provider; /* must be the first field */
  /* a template that holds the options for new machines; never opened */
  struct machine *pattern;
  struct simulation *sim;
  /* Counts the starts of members, so that each simulated process gets a
  ** different seed from process_salt. */
  uint64_t processes;
  /* The warnings of all machines of the run. Its other fields are unused. */
  struct machine_report heard;
};

struct checked_machine {
  struct machine machine; /* must be the first field */
  struct machine *inner;
  struct lua_provider *provider;
  raft_id member;
  bool is_inside;
};

/* Adds a machine's warnings to those of the run. They end with the Lua state of
** its code, so this is called before that state is closed. */
static void keep_warnings (struct checked_machine *self) {
  struct machine_report *heard = &self->provider->heard, report;
  binding_machine_usage (self->inner, &report);
  for (uint32_t i = 0; i < report.warning_count; i++) {
    if (heard->warning_count < MACHINE_WARNINGS_MAX
        && !machine_report_has_warning (heard, report.warnings[i])) {
      memcpy (heard->warnings[heard->warning_count++], report.warnings[i],
              MACHINE_WARNING_BYTES);
    }
  }
}

static void perform (struct machine *machine,
                     struct machine_request *request) {
  struct checked_machine *self = (struct checked_machine *)machine;
  enum machine_operation operation = request->operation;
  struct timed_turn outer;
  if (operation == MACHINE_OPEN || operation == MACHINE_PREPARE
      || operation == MACHINE_CLOSE) {
    keep_warnings (self);
  }
  outer = binding_time_limit_begin (
    (struct timed_turn){ binding_machine_state (self->inner), "@raft/", 1 });
  self->is_inside = true;
  self->inner->perform (self->inner, request);
  self->is_inside = false;
  (void)binding_time_limit_begin (outer);
  if (request->operation == MACHINE_OPEN) {
    (void)snprintf (request->vm, sizeof request->vm, "Lua");
  }
  if (request->status != RAFT_OK && request->status != RAFT_EAPPLY_FAILED
      && request->operation != MACHINE_PREPARE) {
    sim_violate (self->provider->sim, "machine", "member %llu: %s",
                 (unsigned long long)self->member, request->message);
  }
}

static void release (struct machine *machine) {
  struct checked_machine *self = (struct checked_machine *)machine;
  if (!self->is_inside) {
    keep_warnings (self);
    self->inner->free (self->inner);
  }
  free (self);
}

/* Returns the seed from which one simulated process derives Lua's clock, random
** numbers and order of pairs(). An unsandboxed machine that depends on such
** things then gives different results on different members. The value is
** derived from the run's seed, is never 0, and is below 2^53 so that Lua can
** represent it. */
static uint64_t process_salt (struct lua_provider *own, raft_id member) {
  uint64_t mixed = raft_mix (own->sim->options.seed ^ ++own->processes << 8
                             ^ member);
  return (mixed >> 11) | 1;
}

static struct machine *make (struct sim_provider *provider, raft_id member) {
  struct lua_provider *own = (struct lua_provider *)provider;
  struct checked_machine *made = calloc (1, sizeof *made);
  if (made == NULL
      || binding_machine_copy (own->pattern, process_salt (own, member),
                               &made->inner) != RAFT_OK) {
    free (made);
    return NULL;
  }
  made->machine.perform = perform;
  made->machine.free = release;
  made->provider = own;
  made->member = member;
  return &made->machine;
}

struct sim_provider *binding_sim_provider_new (lua_State *L, int index) {
  struct machine *pattern = NULL;
  struct lua_provider *made;
  if (binding_machine_from_lua (L, index, &pattern) != RAFT_OK) {
    luaL_error (L, "out of memory");
  }
  made = calloc (1, sizeof *made);
  if (made == NULL) {
    pattern->free (pattern);
    luaL_error (L, "out of memory");
    return NULL;
  }
  made->provider.make = make;
  made->pattern = pattern;
  return &made->provider;
}

bool binding_sim_provider_asks (const struct sim_provider *provider) {
  return binding_machine_asks (
    ((const struct lua_provider *)provider)->pattern);
}

void binding_sim_provider_join (struct sim_provider *provider,
                                struct simulation *sim) {
  ((struct lua_provider *)provider)->sim = sim;
}

void binding_sim_provider_push_warnings (lua_State *L,
                                         struct sim_provider *provider) {
  struct lua_provider *own = (struct lua_provider *)provider;
  for (raft_id id = 1; id <= own->sim->member_count; id++) {
    struct checked_machine *running
      = (struct checked_machine *)own->sim->members[id]->machine.machine;
    if (running != NULL && !running->is_inside) {
      keep_warnings (running);
    }
  }
  binding_machine_push_warnings (L, &own->heard);
}

void binding_sim_provider_free (struct sim_provider *provider) {
  struct lua_provider *own = (struct lua_provider *)provider;
  if (own != NULL) {
    own->pattern->free (own->pattern);
    free (own);
  }
}
