/* SPDX-License-Identifier: MIT
**
** versions.h - the versions of the machine's code that the log has recorded,
** and the one that the machine runs. upgrade/ decides when these change. */

#ifndef RAFT_REPLICA_MACHINE_VERSIONS_H
#define RAFT_REPLICA_MACHINE_VERSIONS_H

#include "base/slice.h"
#include "wire/entry.h"
#include "wire/machine_version.h"

struct replica;

/* A decoded VERSION entry. Its fields point into the encoded entry. The struct
** that contains this one holds a reference to those bytes. */
struct decoded_version {
  uint64_t number; /* 0: there is none */
  struct wire_machine_version value;
  struct wire_code code;
};

/* versions.c: the versions of the machine's code at the applied index. Equal on
** all members. */
struct machine_versions {
  struct raft_slice stored;        /* the other fields point into these bytes */
  struct wire_versions value;
  struct decoded_version current;
  /* Set while the last applied entry is a VERSION entry that awaits SWITCH. */
  struct decoded_version proposed;
};

/* The member's source file as a version, and the semantics of that version. */
struct machine_offer {
  struct wire_view code;
  uint64_t semantics;
  struct wire_view error; /* if not empty: why the file has no such version */
};

/* code.c: the code that the machine runs. */
struct machine_code {
  struct raft_slice bytes;         /* the views here point into it */
  /* running.number is 0 if the code is from the local source file. */
  struct decoded_version running;
  /* Version 1 of a new cluster: that file with the newest raft.kv and the
  ** newest semantics. Its code is empty if it would equal 'running'. */
  struct machine_offer offer;
  bool is_loaded;                  /* the machine was opened with 'running' */
  bool is_missing; /* the member was started without a source file */
  void (*done) (struct replica *replica); /* called when it is opened */
};

/* versions.c: version 1, while it is in the log but not applied yet. */
struct first_version {
  struct raft_slice entry;        /* its VERSION entry, even if uncommitted */
  raft_index index;               /* index of that entry; 0: none */
  struct decoded_version version;
};

/* ---- versions.c ------------------------------------------------------- */

const struct machine_versions *replica_versions (const struct replica *replica);
const struct first_version *replica_first (const struct replica *replica);
/* Discards the proposed version. Returns false if the member has stopped. */
bool replica_versions_reject (struct replica *replica);
/* Returns how many bytes of code fit into one VERSION entry, if 'library_bytes'
** of them are files of luaraft. Those do not count against a lowered limit. */
size_t replica_version_code_max (const struct replica *replica,
                                 uint64_t library_bytes);
/* Likewise, for the files of luaraft that 'code' has. */
size_t replica_version_room (const struct replica *replica,
                             struct wire_view code);
/* Returns the limits on client sessions of the machine version in the log. If
** the log has none, returns this member's own, which it offers for version 1
** and puts into the entries that open sessions (session/limits.h). */
struct wire_session_limits replica_version_limits (
  const struct replica *replica);
/* Applies a VERSION or SWITCH entry. The caller must apply it alone, not in a
** batch with other entries. Returns false if the member has stopped. */
bool replica_versions_apply (struct replica *replica,
                             const struct wire_entry *entry);
/* Returns the log index of the oldest known code version, or 0 if there is
** none. */
raft_index replica_versions_since (const struct replica *replica);
/* Returns the code versions as encoded for a snapshot, without a new reference.
** The slice is empty if there is no version. */
struct raft_slice replica_versions_stored (const struct replica *replica);
/* Remembers an appended or recovered entry if it contains version 1 of the
** machine's code. */
void replica_first_version_note (struct replica *replica,
                                 struct raft_slice entry);
/* Called when the log is truncated from index 'first' on. Forgets version 1 of
** the machine's code if its entry was removed. */
void replica_first_version_cut (struct replica *replica, raft_index first);
/* Returns the index of code version 1 if it is in the log but not applied yet,
** and 0 otherwise. */
raft_index replica_first_version_index (const struct replica *replica);

/* ---- code.c ----------------------------------------------------------- */

const struct machine_code *replica_code (const struct replica *replica);
/* Opens the machine with the current version in 'stored', the encoded versions
** of a snapshot, unless the machine already runs that code. If 'stored' is
** empty, uses version 1 from the log, or else the member's local source file.
** Calls 'done' once, possibly before returning. After a failure the member
** stops before 'done' is called. */
void replica_code_load (struct replica *replica, struct raft_slice stored,
                        void (*done) (struct replica *replica));
/* Returns the number of the code version that the machine runs, or 0 if it runs
** the member's local source file. */
uint64_t replica_code_number (const struct replica *replica);
/* Returns whether the member has no code for its state machine, neither from a
** local source file nor from the log. */
bool replica_code_is_missing (const struct replica *replica);
/* Stops the member because it has no code for its machine. */
void replica_code_stop_missing (struct replica *replica);
/* Returns whether the machine runs this version. Version number 0 stands for
** the source file that the member was started with. */
bool replica_code_is (const struct replica *replica,
                      const struct decoded_version *version);
/* Called when the machine has switched to the proposed version. */
void replica_code_switched (struct replica *replica);
/* Records that the machine has no usable state until it is reopened. */
void replica_code_unload (struct replica *replica);
/* Like replica_code_load, with the proposed version. */
void replica_code_load_proposed (struct replica *replica,
                                 void (*done) (struct replica *replica));

#endif
