/* SPDX-License-Identifier: MIT
**
** state.h - internal declarations that the files of bindings/machine share.
**
** A struct lua_machine is one Lua state that runs one version of a machine's
** code; an upgrade uses two. The "instance" is the object that the machine's
** new() returned. Names such as snapshot() and restore() are methods of the
** instance. A "request" is a struct machine_request (port/machine.h). A machine
** "halts" after an error that other members might not get, such as running out
** of memory. A halted machine fails all later requests. */

#ifndef RAFT_BINDINGS_MACHINE_STATE_H
#define RAFT_BINDINGS_MACHINE_STATE_H

#include <locale.h>

#include "bindings/machine/compact/compact.h"
#include "bindings/machine/interrupt.h"
#include "bindings/machine/links/links.h"
#include "bindings/machine/machine.h"
#include "bindings/machine/memory/collector.h"
#include "bindings/machine/memory/demand.h"
#include "bindings/machine/memory/heap.h"
#include "bindings/machine/methods.h"
#include "bindings/machine/migrate.h"
#include "bindings/machine/output.h"
#include "bindings/machine/sandbox/sandbox.h"
#include "bindings/machine/watch/holes.h"

/* Fixed indexes on the Lua stack of an open machine. machine_protected_call
** passes all these values as arguments, so the called function finds them at
** the same indexes. */
enum machine_slot {
  MACHINE_SLOT_HANDLER = 1, /* the message handler of protected calls */
  MACHINE_SLOT_RUN,         /* the entry point of every protected call */
  MACHINE_SLOT_RANDOM,      /* the function entry.random */
  MACHINE_SLOT_INSTANCE,    /* the result of new() */
  MACHINE_SLOT_TEXT,        /* the tostring function that the machine sees */
  MACHINE_SLOT_BEGIN,       /* resets the sandbox before each command, or nil */
  /* function that removes forbidden metatable fields, or nil */
  MACHINE_SLOT_CHECK,
  MACHINE_SLOT_METATABLES,  /* the set of the machine's metatables, or nil */
  MACHINE_SLOT_NEW,         /* makes a new instance */
  /* the function that the last snapshot() returned, or nil */
  MACHINE_SLOT_IMAGE,
  MACHINE_SLOT_ERROR,       /* the last error */
  MACHINE_SLOT_COUNT = MACHINE_SLOT_ERROR
};

struct machine_job;

/* The number of fields that the sandbox forbids in a metatable. */
#define MACHINE_REFUSED_COUNT 3

/* The first byte of a snapshot says what follows. */
enum machine_image {
  MACHINE_IMAGE_VALUE = 'v', /* one encoded value, passed to restore() */
  MACHINE_IMAGE_LINKED = 'l', /* the same, with links (links/format.h) */
  /* the concatenated strings from the iterator that snapshot() returned;
  ** restore() receives a function that reads them */
  MACHINE_IMAGE_PIECES = 'p'
};

struct lua_machine {
  const struct binding_machine_options *given; /* the member's options */
  /* A copy of 'given', except that 'sandbox' says whether the running version
  ** of the code is sandboxed. */
  struct binding_machine_options options;
  struct raft_buffer code; /* the version's code (wire/machine_version.h) */
  struct raft_buffer label; /* the machine's field 'version', encoded */
  uint64_t number;        /* version number */
  /* The hash of the source text. Older releases of luaraft compare it to check
  ** that members run the same code. */
  uint64_t source_hash;
  bool has_files;         /* the machine keeps its state in its own files */
  bool has_migrate;
  uint64_t semantics;     /* the revision of the sandbox that runs the code */
  bool has_signals;       /* ticks and waiting queries (services.c) */
  bool has_ticks;
  uint64_t asked_semantics; /* the file asks for these: load it again */
  bool has_second_result; /* apply() has returned one, which was dropped */
  bool has_raised;        /* MACHINE_OPEN failed with an error of the code */
  /* Once *cancelled is true, the running Lua call is aborted and the machine
  ** halts. NULL: calls cannot be cancelled. */
  _Atomic bool *cancelled;
  /* Each protected call sets *active to 'L', so that system/time_limit.c can
  ** find the Lua state that is running. */
  lua_State **active;
  /* Runs the machine's code; NULL while the machine is not open. */
  lua_State *L;
  /* the locale "C", so that setlocale in the program changes no result */
  locale_t locale;
  uint64_t limit;         /* maximum for 'bytes' */
  uint64_t bytes;         /* memory that the state uses */
  uint64_t peak;
  /* The size of a block that this call was refused, and did not get when Lua
  ** asked again after a collection. 0: there is none. */
  size_t refused_size;
  struct machine_heap heap;
  struct machine_collector collector;
  struct machine_demand demand;
  struct machine_compact compact;
  struct machine_links links;
  int halted;             /* 0, or the error code that halted the machine */
  char why[256];
  bool is_spoiled;        /* a query has halted it (port/machine.h) */
  struct machine_interrupt interrupt;
  struct machine_job *job; /* the current protected call */
  bool handled;           /* the message handler has seen the latest error */
  uint64_t instructions;  /* approximate count for the current call */
  /* The highest instruction count of a single call since
  ** binding_machine_instructions last reset this field. */
  uint64_t spent;
  struct raft_buffer image; /* the snapshot that is being restored */
  size_t image_at;        /* bytes of 'image' read so far */
  struct machine_frozen *frozen; /* the snapshot that is being taken, or NULL */
  bool has_pieces;        /* snapshot() has returned a function */
  /* The last child process forked for a snapshot failed, so the next snapshot
  ** is taken without forking. */
  bool has_lost_child;
  /* Number of commands to skip before the machine's metatables are next
  ** searched for fields that the sandbox forbids (metatables.c). */
  size_t checks_to_skip;
  struct machine_tracebacks tracebacks;
  struct sandbox_scan scan;
  struct machine_holes holes;
  bool in_apply;          /* the machine may call random() now */
  uint64_t random;        /* random seed of the current entry */
  uint64_t drawn;         /* number of random numbers drawn for this entry */
};

/* freeze.c stores this value in machine_job.position to report that the machine
** lacks snapshot() or restore(). */
#define MACHINE_NO_METHOD SIZE_MAX

/* The arguments and progress of one machine_protected_call. */
struct machine_job {
  struct lua_machine *self;
  struct machine_request *request;
  void (*body) (lua_State *L, struct machine_job *job);
  size_t position;  /* for APPLY and QUERY: index of the entry */
  size_t offset;    /* where the result begins in request->bytes */
};

/* The last applied index and the code version that a machine has stored in its
** own files, as reported by its opened() method. A missing value is 0. */
struct machine_held {
  raft_index index;
  uint64_t version;
};

RAFT_HIDDEN_BEGIN

/* Creates a struct lua_machine that is not open yet, or returns NULL if out of
** memory. The struct keeps both pointers, which must stay valid. */
struct lua_machine *machine_state_new (
  const struct binding_machine_options *options, lua_State **active);
void machine_state_free (struct lua_machine *self); /* accepts NULL */
/* Performs any request that is not part of an upgrade. */
void machine_state_perform (struct lua_machine *self,
                            struct machine_request *request);
/* Makes later calls abort as soon as *cancelled is true. Passing NULL switches
** this off. */
void machine_state_watch (struct lua_machine *self, _Atomic bool *cancelled);
/* Returns the machine to which a Lua state or coroutine belongs. */
struct lua_machine *machine_of (lua_State *L);
/* Gives 'L' the hook that the machine's calls need, or none. */
void machine_reset_hook (lua_State *L, const struct lua_machine *self);
/* Returns the version of the code that was last loaded into this state. */
struct machine_version machine_state_version (const struct lua_machine *self);
/* Returns the lua_machine that applies commands now, not the one that an
** upgrade is preparing. 'machine' must come from binding_machine_new. */
struct lua_machine *machine_running (const struct machine *machine);

/* Returns what the machine's opened() method reports, or zeros if there is no
** such method. This function may raise a Lua error, so the caller must be
** inside a protected call. */
struct machine_held machine_read_held (lua_State *L);
/* Seeds the machine's random number generator from this entry. */
void machine_seed_random (struct lua_machine *self,
                          const struct machine_entry *entry);
/* Pushes the table that apply() receives as its argument 'entry', and seeds the
** machine's random number generator from the entry. */
void machine_push_entry (lua_State *L, struct lua_machine *self,
                         const struct machine_entry *entry);
/* Pushes the snapshot in self->image in the form that restore() takes, which is
** either a decoded value or an iterator over the snapshot's bytes. */
void machine_push_image (lua_State *L, struct lua_machine *self);

/* Pushes the table 'host', which gives the sandbox's Lua code access to the C
** functions of host.c. */
void machine_host_push (lua_State *L, struct lua_machine *self);

/* The Lua function hash (text) -> XXH3-64 as 16 hexadecimal digits. */
int machine_hash_text (lua_State *L);

/* Halts the machine: later requests fail with 'status' and the message 'why'.
** Does nothing if the machine has already halted. */
void machine_halt (struct lua_machine *self, int status, const char *why);

/* Lets a halted machine continue (freeze/view.c). This is safe only if the Lua
** call that halted the machine did not change the replicated state. */
void machine_resume (struct lua_machine *self);

/* Returns whether the memory limit allows 'more' additional bytes. */
bool machine_fits (const struct lua_machine *self, size_t more);
/* Halts the machine because memory has run out. */
void machine_halt_memory (struct lua_machine *self);

/* Halts the machine after an error (at stack index 'index') that bypassed the
** message handler of lua_pcall. Lua bypasses the handler only if memory ran out
** or the handler itself overflowed the stack. Allocates no memory. */
void machine_halt_unhandled (lua_State *L, struct lua_machine *self,
                             int index);

/* The following functions are run through machine_protected_call (body.c,
** open.c). */
void machine_body_open (lua_State *L, struct machine_job *job);
void machine_body_close (lua_State *L, struct machine_job *job);
/* Replaces the machine's instance with the result of new(). */
void machine_body_new (lua_State *L, struct machine_job *job);
/* Passes the snapshot in job->self->image to the machine's restore(). */
void machine_body_restore (lua_State *L, struct machine_job *job);
/* Appends the message of the last Lua error to job->request->bytes, as an
** encoded string. */
void machine_body_message (lua_State *L, struct machine_job *job);

/* Pushes the names of the MACHINE_REFUSED_COUNT forbidden metatable fields
** (metatables.c). */
void machine_push_refused (lua_State *L);
/* Raises an error if a metatable has a field that the sandbox forbids (__gc,
** __mode or __close), and removes the field. If the machine has very many
** metatables, some calls skip the search to save time. 'names' is the stack
** index of the first name pushed by machine_push_refused. */
void machine_check_metatables (lua_State *L, struct lua_machine *self,
                               int names);
/* Calls machine_push_refused and machine_check_metatables. To be run through
** machine_protected_call. */
void machine_body_check_metatables (lua_State *L, struct machine_job *job);

/* Performs APPLY and QUERY (entries.c). */
void machine_perform_entries (struct lua_machine *self,
                              struct machine_request *request);

/* Pushes a method of the machine and then the instance, as its 'self' argument.
** Returns false, and pushes nothing, if there is no such method. */
bool machine_push_method (lua_State *L, enum machine_method method);
/* Calls the iterator that snapshot() returned, which is at the absolute stack
** index 'at', until it yields a non-empty string. Pushes and returns that
** string, with its length in *size. Returns NULL at the snapshot's end. */
const char *machine_push_piece (lua_State *L, struct lua_machine *self, int at,
                                size_t *size);
/* Appends the encoding of the value on top of the stack to job->request->bytes.
** Raises an error if the value cannot be encoded. */
void machine_encode_top (lua_State *L, struct machine_job *job);

/* Frees the snapshot that is being taken or restored. Does not use Lua. */
void machine_snapshot_free (struct lua_machine *self);
/* Performs the requests for snapshots and state hashes (snapshot.c). */
void machine_perform_snapshot (struct lua_machine *self,
                               struct machine_request *request);

/* Runs 'body' in a protected call. Returns RAFT_OK, RAFT_EAPPLY_FAILED when the
** machine has raised an error (left at stack index MACHINE_SLOT_ERROR), or the
** error code that halted the machine. */
int machine_protected_call (struct machine_job *job,
                            void (*body) (lua_State *,
                                          struct machine_job *));
/* Resets the instruction count, so that the next Lua call may use the whole
** instruction limit. */
void machine_begin_call (struct lua_machine *self);
/* Copies the last Lua error to request->message, as one line. Allocates no
** memory. */
void machine_report_error (struct lua_machine *self,
                           struct machine_request *request);
void machine_report_halt (struct lua_machine *self,
                          struct machine_request *request);
/* Pops a value and stores it in a registry table under 'slot' (enum
** machine_slot). A protected call uses this to hand a value to its caller,
** because a protected call cannot change the caller's stack. */
void machine_set_slot (lua_State *L, int slot);
/* Pushes the registry table that machine_set_slot writes to, or nil if 'L' does
** not belong to a machine. */
void machine_push_slots (lua_State *L);

RAFT_HIDDEN_END

#endif
