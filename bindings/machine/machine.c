/* SPDX-License-Identifier: MIT
**
** machine.c - one Lua state, which runs one version of a machine's code.
**
** All Lua code runs inside lua_pcall. Running out of memory outside lua_pcall
** would abort the process. So the values that each protected call needs (enum
** machine_slot) stay on the Lua stack, from where they can be passed without an
** allocation. */

#include "bindings/machine/machine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#ifdef __APPLE__
#include <xlocale.h>
#endif

#include "base/checksum.h"
#include "bindings/machine/state.h"
#include "bindings/system/time_limit.h"

#define COUNT_STEP 1000 /* instructions between two checks of the limit */

/* ---- protected calls --------------------------------------------------- */

static const char self_key = 0; /* its address is the key in the registry */

/* The chunk names of luaraft's own Lua files begin with this prefix. */
static const char ours[] = "@raft/";

struct lua_machine *machine_of (lua_State *L) {
  struct lua_machine *self;
  lua_pushlightuserdata (L, (void *)&self_key);
  lua_rawget (L, LUA_REGISTRYINDEX);
  self = lua_touserdata (L, -1);
  lua_pop (L, 1);
  return self;
}

static void on_hook (lua_State *L, lua_Debug *debug) {
  struct lua_machine *self = machine_of (L);
  if (debug->event != LUA_HOOKCOUNT) {
    machine_holes_on_event (L, &self->holes, debug);
    return;
  }
  self->instructions += COUNT_STEP;
  if (self->instructions > self->spent) {
    self->spent = self->instructions;
  }
  binding_time_limit_check (L);
  if (self->cancelled != NULL && *self->cancelled) {
    machine_halt (self, RAFT_ECANCELLED, "the conversion was cancelled");
    /* A machine without the sandbox can catch the cancellation error with
    ** pcall, so make the hook raise it again at every instruction. */
    lua_sethook (L, on_hook, LUA_MASKCOUNT, 1);
    lua_pushstring (L, self->why);
    (void)lua_error (L);
  } else if (self->options.instructions > 0
             && self->instructions > self->options.instructions) {
    char why[200];
    lua_Debug users;
    (void)lua_getinfo (L, "Sl", debug);
    if (binding_find_user_line (L, ours, &users)) {
      debug = &users;
    }
    (void)snprintf (why, sizeof why, "%s:%d: more than %llu instructions: "
                    "a loop without end?", debug->short_src,
                    debug->currentline,
                    (unsigned long long)self->options.instructions);
    machine_halt (self, RAFT_EMACHINE, why);
    lua_pushstring (L, self->why);
    (void)lua_error (L);
  }
}

void machine_state_watch (struct lua_machine *self, _Atomic bool *cancelled) {
  self->cancelled = cancelled;
  if (self->L != NULL) {
    lua_sethook (self->L, NULL, 0, 0);
  }
}

static bool is_counted (const struct lua_machine *self) {
  return self->options.instructions > 0 || self->cancelled != NULL;
}

void machine_reset_hook (lua_State *L, const struct lua_machine *self) {
  int mask = LUA_MASKCOUNT | self->holes.events;
  lua_sethook (L, on_hook, is_counted (self) ? mask : 0, COUNT_STEP);
}

void machine_begin_call (struct lua_machine *self) {
  self->handled = false;
  self->instructions = 0;
  self->refused_size = 0;
  self->tracebacks.message = 0;
  self->interrupt.place[0] = '\0';
  if (is_counted (self)) {
    machine_reset_hook (self->L, self);
  }
}

/* The entry point of every protected call. Its arguments are the values of enum
** machine_slot, and upvalue 1 is the machine. */
static int run (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, lua_upvalueindex (1));
  struct machine_job *job = self->job;
  machine_begin_call (self);
  machine_collector_observe (L, self);
  job->body (L, job);
  return 0;
}

/* Returns RAFT_OK, RAFT_EAPPLY_FAILED when the machine has raised an error
** (left at stack index MACHINE_SLOT_ERROR), or the error code that halted the
** machine. */
int machine_protected_call (struct machine_job *job,
                            void (*body) (lua_State *, struct machine_job *)) {
  struct lua_machine *self = job->self;
  lua_State *L = self->L;
  int slot, status;
  job->body = body;
  *self->active = L;
  self->handled = false;
  lua_settop (L, MACHINE_SLOT_COUNT);
  lua_pushvalue (L, MACHINE_SLOT_RUN);
  for (slot = 1; slot <= MACHINE_SLOT_COUNT; slot++) {
    lua_pushvalue (L, slot);
  }
  /* 'run' gets the job from self->job instead of as a light userdata argument.
  ** LuaJIT may allocate memory to push a light userdata, and outside lua_pcall
  ** a failure could not be caught. */
  self->job = job;
  status = lua_pcall (L, MACHINE_SLOT_COUNT, 0, MACHINE_SLOT_HANDLER);
  self->in_apply = false;
  if (status == LUA_OK) {
    return self->halted;
  }
  machine_interrupt_follow (self, L);
  lua_replace (L, MACHINE_SLOT_ERROR);
  if (self->halted == RAFT_OK && !self->handled) {
    machine_halt_unhandled (L, self, MACHINE_SLOT_ERROR);
  }
  return self->halted != RAFT_OK ? self->halted : RAFT_EAPPLY_FAILED;
}

/* ---- the Lua state ----------------------------------------------------- */

bool machine_fits (const struct lua_machine *self, size_t more) {
  return self->bytes <= self->limit && more <= self->limit - self->bytes;
}

static void *allocate (void *context, void *block, size_t old_size,
                       size_t size) {
  struct lua_machine *self = context;
  void *moved;
  if (block == NULL) {
    old_size = 0; /* for a new block, 'old_size' holds a Lua type tag */
  }
  if (size > old_size && !machine_fits (self, size - old_size)) {
    self->refused_size = size;
    machine_interrupt_on_refusal (self, block, size);
    return NULL;
  }
  moved = machine_heap_resize (&self->heap, block, old_size, size);
  if (moved == NULL && size > 0) {
    self->refused_size = size;
    return NULL;
  }
  if (size == self->refused_size) {
    self->refused_size = 0;
  }
  self->bytes = self->bytes - old_size + size;
  if (self->bytes > self->peak) {
    if ((self->bytes ^ self->peak) >= MACHINE_SAMPLE_BYTES) {
      machine_interrupt (self);
    }
    self->peak = self->bytes;
  }
  machine_collector_on_resize (&self->collector, self->L, block, self->bytes);
  return moved;
}

/* Initialises a new Lua state: opens the standard libraries, and stores the
** message handler and the entry function that machine_protected_call uses. The
** Lua argument is the struct lua_machine. */
static int prepare (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, 1);
  machine_collector_configure (L, self->options.sandbox);
  luaL_openlibs (L);
  machine_interrupt_open (L, self);
  lua_pushlightuserdata (L, (void *)&self_key);
  lua_pushlightuserdata (L, self);
  lua_rawset (L, LUA_REGISTRYINDEX);
  machine_host_push (L, self);
  lua_getfield (L, -1, "handler");
  machine_set_slot (L, MACHINE_SLOT_HANDLER);
  lua_pushlightuserdata (L, self);
  lua_pushcclosure (L, run, 1);
  machine_set_slot (L, MACHINE_SLOT_RUN);
  return 0;
}

/* On Lua 5.1, lua_pushcfunction could raise a memory error outside any
** protected call, so lua_cpcall is used instead. */
static int call_prepare (struct lua_machine *self) {
#if LUA_VERSION_NUM < 502
  return lua_cpcall (self->L, prepare, self);
#else
  lua_pushcfunction (self->L, prepare);
  lua_pushlightuserdata (self->L, self);
  return lua_pcall (self->L, 1, 0, 0);
#endif
}

/* Copies the values of enum machine_slot from the registry to the stack, where
** machine_protected_call expects them. */
static void fetch_slots (struct lua_machine *self) {
  lua_State *L = self->L;
  int slot;
  /* Lift the memory limit, because a memory error could not be caught here. */
  self->limit = UINT64_MAX;
  lua_settop (L, 0);
  machine_push_slots (L);
  for (slot = 1; slot <= MACHINE_SLOT_COUNT; slot++) {
    lua_rawgeti (L, 1, slot);
  }
  lua_remove (L, 1);
  self->limit = self->options.memory_bytes;
}

static void close_state (struct lua_machine *self) {
  machine_snapshot_free (self);
  if (self->L != NULL) {
    self->limit = UINT64_MAX;
    *self->active = NULL;
    machine_collector_restart (&self->collector, self->L);
    lua_close (self->L);
    self->L = NULL;
  }
  machine_heap_clear (&self->heap);
}

/* Returns whether the last Lua error was a lack of memory. Only its text shows
** this, because require() rethrows such an error as an ordinary error. */
static bool is_lack_of_memory (lua_State *L) {
  static const char words[] = "not enough memory";
  size_t size;
  const char *text;
  if (lua_type (L, MACHINE_SLOT_ERROR) != LUA_TSTRING) {
    return false;
  }
  text = lua_tolstring (L, MACHINE_SLOT_ERROR, &size);
  return size >= sizeof words - 1
         && strcmp (text + size - (sizeof words - 1), words) == 0;
}

/* Copies the last Lua error to request->message, as one line. Allocates no
** memory. */
void machine_report_error (struct lua_machine *self,
                           struct machine_request *request) {
  lua_State *L = self->L;
  bool text = lua_type (L, MACHINE_SLOT_ERROR) == LUA_TSTRING;
  const char *what = text ? lua_tostring (L, MACHINE_SLOT_ERROR)
                          : luaL_typename (L, MACHINE_SLOT_ERROR);
  char *at;
  (void)snprintf (request->message, sizeof request->message, "%s%s%s",
                  strncmp (what, "machine: ", 9) == 0 ? "" : "machine: ",
                  text ? "" : "raised a ", what);
  for (at = request->message; *at != '\0'; at++) {
    *at = *at == '\n' || *at == '\r' || *at == '\t' ? ' ' : *at;
  }
}

/* ---- requests ---------------------------------------------------------- */

void machine_report_halt (struct lua_machine *self,
                          struct machine_request *request) {
  request->status = self->halted;
  (void)snprintf (request->message, sizeof request->message, "%s", self->why);
}

static void perform_open (struct lua_machine *self,
                          struct machine_request *request) {
  struct machine_job job = { .self = self, .request = request };
  bool ready;
  int status;
  close_state (self);
  self->halted = RAFT_OK;
  self->checks_to_skip = 0;
  if (self->is_spoiled) {
    self->is_spoiled = false;
    self->peak = 0; /* so that lines are noted again (interrupt.h) */
  }
  /* The memory limit does not apply while the standard libraries are opened.
  ** LuaJIT crashes when lua_newstate runs out of memory, and Lua 5.1 closes the
  ** stdout of this process if memory runs out while it creates io.stdout. */
  self->limit = UINT64_MAX;
  self->L = binding_new_state (allocate, self, self->options.sandbox);
  ready = self->L != NULL && call_prepare (self) == LUA_OK
          && lua_checkstack (self->L, 2 * MACHINE_SLOT_COUNT + 1);
  self->limit = self->options.memory_bytes;
  if (!ready) {
    machine_halt_memory (self);
    close_state (self);
    machine_report_halt (self, request);
    return;
  }
  fetch_slots (self);
  status = machine_protected_call (&job, machine_body_open);
  if (status == RAFT_EAPPLY_FAILED && is_lack_of_memory (self->L)) {
    machine_halt_memory (self);
    status = self->halted;
  }
  self->has_raised = status == RAFT_EAPPLY_FAILED;
  if (self->has_raised) {
    machine_report_error (self, request);
    request->status = RAFT_EMACHINE;
    machine_halt (self, RAFT_EMACHINE, request->message);
  } else if (status != RAFT_OK) {
    machine_report_halt (self, request);
  }
  if (status != RAFT_OK) {
    close_state (self);
    return;
  }
  fetch_slots (self);
}

static void perform_opened (struct lua_machine *self,
                            struct machine_request *request) {
  struct machine_job job = { .self = self, .request = request };
  switch (request->operation) {
    case MACHINE_OPEN: break;
    case MACHINE_APPLY:
    case MACHINE_QUERY: machine_perform_entries (self, request); break;
    case MACHINE_DIGEST:
    case MACHINE_SNAPSHOT:
    case MACHINE_PULL:
    case MACHINE_DROP:
    case MACHINE_RESTORE:
    case MACHINE_PUSH:
    case MACHINE_RESTORED: machine_perform_snapshot (self, request); break;
    case MACHINE_PREFLIGHT:
    case MACHINE_PREPARE:
    case MACHINE_SWITCH:
    case MACHINE_DISCARD: break; /* handled in versions.c */
    case MACHINE_CLOSE:
      (void)machine_protected_call (&job, machine_body_close);
      close_state (self);
      break;
  }
}

/* A snapshot that was frozen before the query is intact, unless Lua code has
** yet to produce its pieces. */
static void perform_spoiled (struct lua_machine *self,
                             struct machine_request *request) {
  enum machine_operation operation = request->operation;
  if (operation == MACHINE_DROP
      || (operation == MACHINE_PULL && !self->has_pieces)) {
    machine_perform_snapshot (self, request);
    return;
  }
  machine_report_halt (self, request);
  if (operation == MACHINE_SNAPSHOT || operation == MACHINE_PULL) {
    request->status = RAFT_EAPPLY_FAILED;
    request->state.should_retry = true;
    (void)snprintf (request->message, sizeof request->message,
                    "a query has failed: the snapshot is taken again");
  }
}

void machine_state_perform (struct lua_machine *self,
                            struct machine_request *request) {
  locale_t outer = uselocale (self->locale);
  request->status = RAFT_OK;
  request->message[0] = '\0';
  if (request->operation == MACHINE_OPEN) {
    perform_open (self, request);
  } else if (request->operation == MACHINE_CLOSE
             && (self->halted != RAFT_OK || self->L == NULL)) {
    close_state (self);
  } else if (self->is_spoiled) {
    perform_spoiled (self, request);
  } else if (self->halted != RAFT_OK) {
    machine_report_halt (self, request);
  } else if (self->L == NULL) {
    request->status = RAFT_EMACHINE;
    (void)snprintf (request->message, sizeof request->message,
                    "the machine is not open");
  } else {
    perform_opened (self, request);
  }
  (void)uselocale (outer);
}

/* ---- making and freeing ------------------------------------------------ */

struct lua_machine *machine_state_new (
  const struct binding_machine_options *options, lua_State **active) {
  struct lua_machine *self = calloc (1, sizeof *self);
  if (self == NULL) {
    return NULL;
  }
  raft_buffer_init (&self->image, &raft_memory_plain);
  raft_buffer_init (&self->code, &raft_memory_plain);
  raft_buffer_init (&self->label, &raft_memory_plain);
  machine_copy_init (&self->links.copy);
  self->given = options;
  self->options = *options;
  self->active = active;
  self->locale = newlocale (LC_ALL_MASK, "C", (locale_t)0);
  if (self->locale == (locale_t)0) {
    free (self);
    return NULL;
  }
  return self;
}

void machine_state_free (struct lua_machine *self) {
  if (self != NULL) {
    close_state (self);
    freelocale (self->locale);
    raft_buffer_free (&self->code);
    raft_buffer_free (&self->label);
    free (self);
  }
}
