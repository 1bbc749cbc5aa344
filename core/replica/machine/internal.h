/* SPDX-License-Identifier: MIT
**
** internal.h - private declarations of the module that applies entries.
**
** Here a "batch" is a range of committed entries that are applied together,
** with at most one request to the state machine. Each entry of the batch has a
** "plan", which says where the entry's result comes from. */

#ifndef RAFT_REPLICA_MACHINE_INTERNAL_H
#define RAFT_REPLICA_MACHINE_INTERNAL_H

#include "replica/log/log.h"
#include "replica/machine/machine.h"
#include "replica/machine/output.h"
#include "replica/machine/rebuild.h"
#include "replica/machine/result_hash.h"
#include "replica/machine/integrity.h"
#include "replica/machine/ticks.h"
#include "replica/machine/versions.h"

/* Maximum number of entries in one request to the state machine. All members
** trim the session table at each multiple of SESSION_TRIM_ENTRIES, so a request
** must not extend past such an index. */
#define REPLICA_APPLY_ENTRIES SESSION_TRIM_ENTRIES

/* How one entry of the batch gets its result. */
enum replica_plan_kind {
  PLAN_SKIP,      /* not a command: the result is nil */
  PLAN_FORGET,    /* free the result of 'record' */
  PLAN_MACHINE,   /* the machine applies it; see results[slot] */
  PLAN_DUPLICATE, /* a retry: its result is stored in 'record' */
  PLAN_NUMBER,    /* a session was opened: the result is its id */
  PLAN_REFUSED    /* refused, with 'status' */
};
struct replica_plan {
  enum replica_plan_kind kind;
  int status;
  uint32_t slot;
  raft_term term;
  raft_time time;       /* time of the entry */
  uint32_t size;        /* bytes of the entry */
  uint64_t session;     /* the command's session; 0: none */
  union {
    uint64_t sequence;  /* of a command */
    uint64_t opened;    /* PLAN_NUMBER: the new session */
  };
  struct session_record *record; /* where the session stores the result; or
                                    NULL */
};

struct replica_apply {
  raft_index next;      /* the next entry to apply */
  raft_index end;       /* end (exclusive) of the committed entries; next ==
                           end: there are none */
  /* The disk read that holds the entries to apply; NULL if they are cached. */
  struct replica_load *load;
  /* References that keep committed, unapplied entries in memory after the cache
  ** has evicted them (committed.c), or NULL. */
  struct raft_slice *pinned;
  size_t pinned_count;
  raft_index batch_end; /* end (exclusive) of the batch; 0: no batch is
                           pending */
  bool is_answered;     /* the machine has answered the batch */
  bool is_returned;     /* a spoiled machine has returned the batch undone */
  /* The applied index has yet to be reported to the engine. */
  bool must_report;
  raft_index done;      /* results up to here (exclusive) are handled */
  /* Each iteration of the event loop handles only a limited number of results.
  ** False once the current iteration may handle no more. */
  bool has_part;
  /* Set while the current loop iteration may still free a portion of the
  ** expired sessions. */
  bool may_continue;
  uint32_t count;       /* number of entries passed to the machine */
  size_t result_bytes;  /* the size of the largest recent result; it decays */
  struct machine_request request;
  struct replica_plan plans[REPLICA_APPLY_ENTRIES];
  struct machine_entry entries[REPLICA_APPLY_ENTRIES];
  struct machine_result results[REPLICA_APPLY_ENTRIES];
};

/* The state that the files in replica/machine share. */
struct replica_machine {
  struct machine_request life; /* opens or closes the machine */
  void (*opened) (struct replica *replica, struct wire_view code);
  bool is_open;
  bool is_closed;
  uint64_t hash;             /* hash of the machine's sources */
  char vm[16];               /* name of the Lua VM that runs the machine */
  /* The last index that the machine's own persistent state includes; 0 if the
  ** machine keeps no state on disk. */
  raft_index held_index;
  bool has_files;            /* it keeps a state on disk, even if none yet */
  uint64_t work_ns;          /* spent on entries since the member started */
  raft_index first_snapshot; /* the snapshot that the member started from */
  /* The end of the log when the machine was opened, until that is applied. */
  raft_index stored_end;
  uint64_t held_version;     /* code version that wrote the persistent state */
  uint64_t version;          /* version of the code that runs, from 1 */
  raft_index last_command;   /* no command after this index was applied */
  raft_index applied;        /* all results up to here are handled */
  raft_time applied_time;    /* time of that entry */
  struct session_table sessions;
  struct replica_integrity integrity;
  bool lacks_snapshots;      /* the running code has no snapshot() */
  unsigned admin_commands;   /* of that code; see struct machine_signals */
  struct machine_versions versions;
  struct first_version first;
  struct machine_code code;
  struct machine_ticks ticks;
  struct replica_output output;
  /* The versions as they were stored for version 1, if this member has applied
  ** its entry. A replay may have to begin before that entry. */
  struct raft_slice oldest_versions;
  struct replica_rebuild *rebuild; /* NULL unless a rebuild is under way */

  /* These fields must come last. To save time, replica_machine_new zeroes this
  ** struct only up to apply.plans, and initialises the rest selectively. */
  struct replica_apply apply;
  struct replica_digest digest;
};

/* ---- apply.c ---------------------------------------------------------- */
void replica_apply_free (struct replica *replica);

/* ---- state.c ---------------------------------------------------------- */

size_t replica_expected_result_bytes (const struct replica *replica);
/* Opens or reopens the state machine with the code of 'version'. 'done'
** receives the code from the source file that this member was started with
** (port/machine.h). If opening fails, the member stops before 'done' is called.
** A member that has neither a version nor a source file keeps running, with the
** machine unopened. */
void replica_machine_open (struct replica *replica,
                           const struct machine_version *version,
                           void (*done) (struct replica *replica,
                                         struct wire_view code));
bool replica_machine_is_open (const struct replica *replica);

/* ---- versions.c ------------------------------------------------------- */

/* Decodes the payload of a VERSION entry. Empty input yields version number 0.
** Errors: RAFT_EMALFORMED. */
int replica_version_decode (struct wire_view payload,
                            struct decoded_version *version);
/* Decodes 'stored', the machine versions as encoded in a snapshot. *versions
** points into 'stored', but takes no reference to it. */
int replica_versions_decode (struct raft_slice stored,
                             struct machine_versions *versions);
/* Replaces this member's machine versions with 'stored', the encoded versions
** of a snapshot. replica_code_load must have accepted 'stored' before. */
void replica_versions_adopt (struct replica *replica,
                             struct raft_slice stored);
/* Returns the bounds of the sessions while the version 'current' is in use. */
struct session_bounds replica_machine_bounds (
  const struct replica *replica, struct wire_session_limits limits,
  const struct decoded_version *current);
/* Expires the least recently used sessions until their number is within the
** limit, which may just have been lowered. */
void replica_machine_expire_excess (struct replica *replica);

/* ---- apply.c: one function for each kind of entry ---------------------- */
/* Fills in what the machine gets for a command. */
void replica_describe_entry (const struct session_table *sessions,
                             const struct wire_entry *entry,
                             struct machine_entry *given);

/* ---- ticks.c ---------------------------------------------------------- */
/* Takes the signals of a batch that the machine has applied. */
void replica_ticks_applied (struct replica *replica,
                            const struct machine_request *request);
/* Called when the machine has other code or another state. Until its next
** batch, it is assumed to want a tick at once, and to have woken all topics. */
void replica_ticks_forget (struct replica *replica);
void replica_ticks_map (const struct replica *replica, struct status_map *map);

/* ---- committed.c ------------------------------------------------------ */
/* Returns a committed entry with an index in [apply.next, apply.end). */
struct raft_slice replica_committed (const struct replica *replica,
                                     raft_index index);
/* Releases the committed entries once all of them are applied. */
void replica_committed_release (struct replica *replica);
void replica_committed_unpin (struct replica *replica);

/* ---- integrity.c: members whose results differ ------------------------- */
/* Reports this member's result hash to the leader. Called after applying an
** index at which members compare their hashes. */
void replica_report_hash (struct replica *replica);
/* Reports all of the latest result hashes. */
void replica_repeat_hashes (struct replica *replica);

#endif
