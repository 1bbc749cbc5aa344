/* SPDX-License-Identifier: MIT
**
** state.h - the struct of a Lua state machine, and what its files share. */

#ifndef RAFT_BINDINGS_MACHINE_STATE_H
#define RAFT_BINDINGS_MACHINE_STATE_H

#include <locale.h>

#include "bindings/machine/machine.h"

/* Values that are always on the stack of an open machine, and at the same
** positions on the stack of each protected function. */
enum machine_slot {
  MACHINE_SLOT_HANDLER = 1, /* the message handler of protected calls */
  MACHINE_SLOT_RUN,         /* the function of every protected call */
  MACHINE_SLOT_RANDOM,      /* the function random of an entry */
  MACHINE_SLOT_INSTANCE,    /* the result of new() */
  MACHINE_SLOT_TEXT,        /* tostring, as the machine has it */
  MACHINE_SLOT_BEGIN,       /* called before each command, or nil */
  MACHINE_SLOT_CHECK,       /* called after each command, or nil */
  MACHINE_SLOT_NEW,         /* makes a new instance */
  /* the function that the last snapshot() returned, or nil */
  MACHINE_SLOT_IMAGE,
  MACHINE_SLOT_ERROR,       /* the last error */
  MACHINE_SLOT_COUNT = MACHINE_SLOT_ERROR
};

struct machine_job;

/* The first byte of a snapshot says what follows. */
enum machine_image {
  MACHINE_IMAGE_VALUE = 'v', /* one encoded value, which restore() gets */
  /* the strings of a function, one after another; restore() gets a function
  ** that returns them */
  MACHINE_IMAGE_PIECES = 'p'
};

struct lua_machine {
  struct machine machine; /* first member */
  /* has its own copies of the strings */
  struct binding_machine_options options;
  lua_State *L;           /* NULL before OPEN and after CLOSE */
  /* the locale "C", so that setlocale in the program changes no result */
  locale_t locale;
  uint64_t limit;         /* for 'bytes' */
  uint64_t bytes;         /* memory that the state uses */
  uint64_t peak;
  int halted;             /* 0, or the reason why the machine cannot continue */
  char why[256];
  struct machine_job *job; /* the current protected call */
  bool handled;           /* the handler has seen the current error */
  uint64_t instructions;  /* run in this request, approximately */
  uint64_t spent; /* the largest number of a request, until it is queried */
  struct raft_buffer image; /* a snapshot that is read or written in pieces */
  size_t image_at;        /* bytes read so far */
  struct machine_frozen *frozen; /* the snapshot that is being taken, or NULL */
  bool in_apply;          /* random numbers may be drawn */
  uint64_t random;        /* of the entry */
  uint64_t drawn;         /* number of random numbers drawn for this entry */
};

/* Value of 'position' after the protected call of snapshot(), if the machine
** has no method with that name. */
#define MACHINE_NO_METHOD SIZE_MAX

/* A protected call. */
struct machine_job {
  struct lua_machine *self;
  struct machine_request *request;
  void (*body) (lua_State *L, struct machine_job *job);
  size_t position;  /* for APPLY and QUERY: index of the entry */
  size_t offset;    /* where the result begins in request->bytes */
};

RAFT_HIDDEN_BEGIN

/* Pushes the table 'host' for sandbox.lua: { random, handler, caught, died,
** exhausted, xpcall, null, map }. */
void machine_host_push (lua_State *L, struct lua_machine *self);

/* Halts the machine: later requests fail. The first reason is kept. */
void machine_halt (struct lua_machine *self, int status, const char *why);

/* The same, because memory has run out. */
void machine_halt_memory (struct lua_machine *self);

/* The same for an error at 'index' that no handler has seen: memory has run
** out, or the handler itself had no stack left. Allocates no memory. */
void machine_halt_unhandled (lua_State *L, struct lua_machine *self,
                             int index);

/* The functions of protected calls (body.c), for machine.c only. */
void machine_body_open (lua_State *L, struct machine_job *job);
void machine_body_apply (lua_State *L, struct machine_job *job);
void machine_body_query (lua_State *L, struct machine_job *job);
void machine_body_close (lua_State *L, struct machine_job *job);
/* Stores a new instance in the table of slots. */
void machine_body_new (lua_State *L, struct machine_job *job);
/* Restores the state from 'image'. */
void machine_body_restore (lua_State *L, struct machine_job *job);
/* Raises an error if a metatable was changed to something that the sandbox
** forbids. */
void machine_body_check_metatables (lua_State *L, struct machine_job *job);
/* Appends the last error as an encoded string. */
void machine_body_message (lua_State *L, struct machine_job *job);

/* Pushes a method and the instance; false, and nothing, without the method. */
bool machine_push_method (lua_State *L, const char *name);
/* Appends the value on top of the stack to the bytes of the request. */
void machine_encode_top (lua_State *L, struct machine_job *job);

/* Frees the snapshot that is being taken or restored. Does not use Lua. */
void machine_snapshot_free (struct lua_machine *self);
/* Performs the requests for snapshots and state hashes (snapshot.c). */
void machine_perform_snapshot (struct lua_machine *self,
                               struct machine_request *request);

/* Runs 'body' in a protected call. Returns RAFT_OK, RAFT_EAPPLY_FAILED when
** the machine has raised an error (it is in slot ERROR), or the reason why the
** machine has halted. */
int machine_protected_call (struct machine_job *job,
                            void (*body) (lua_State *,
                                          struct machine_job *));
/* Writes the error in slot ERROR as one line into the request. Allocates no
** memory. */
void machine_report_error (struct lua_machine *self,
                           struct machine_request *request);
void machine_report_halt (struct lua_machine *self,
                          struct machine_request *request);
/* Stores the value on top of the stack in the table of slots, and pops it. */
void machine_set_slot (lua_State *L, int slot);
/* Pushes the table of slots. Allocates no memory. */
void machine_push_slots (lua_State *L);

RAFT_HIDDEN_END

#endif
