/* SPDX-License-Identifier: MIT
**
** machine.h - the state machine of one member: applying entries, sessions,
** result hashes. Other directories call these functions; the state, struct
** replica_machine, is private (inside.h). */

#ifndef RAFT_REPLICA_MACHINE_MACHINE_H
#define RAFT_REPLICA_MACHINE_MACHINE_H

#include "port/machine.h"
#include "session/contents.h"
#include "wire/machine_version.h"
#include "wire/message.h"

struct replica;
struct replica_caller;
struct replica_machine;
struct replica_status;
struct status_map;

RAFT_HIDDEN_BEGIN

/* ---- machine.c -------------------------------------------------------- */
/* NULL: out of memory. */
struct replica_machine *replica_machine_new (const struct replica *replica);
void replica_machine_free (struct replica *replica);
/* Opens the machine, or opens it anew. 'done' gets the code of the member's own
** file (port/machine.h). After a failure the member has stopped by then; a
** member without a file goes on with a machine that is not open. */
void replica_machine_open (struct replica *replica,
                           const struct machine_version *version,
                           void (*done) (struct replica *replica,
                                         struct wire_view code));
bool replica_machine_is_open (const struct replica *replica);
/* Called while the member closes. Closes the machine once it has answered all
** requests, and returns true when it is closed. */
bool replica_machine_close (struct replica *replica);
/* The index of the last entry whose result is known, and the time of that
** entry. */
raft_index replica_applied (const struct replica *replica);
raft_time replica_applied_time (const struct replica *replica);
/* The index of the state that a query would see now: the machine has finished
** the batch it was given before it answers. */
raft_index replica_machine_index (const struct replica *replica);
const struct session_table *replica_sessions (const struct replica *replica);
uint64_t replica_machine_hash (const struct replica *replica);
const char *replica_machine_vm (const struct replica *replica);
void replica_machine_get_status (const struct replica *replica,
                                 struct replica_status *status);
void replica_machine_map (const struct replica *replica,
                          struct status_map *map);

/* ---- machine.c: versions ---------------------------------------------- */
/* Returns an index after which no command was applied; 0: the log has had no
** command so far. */
raft_index replica_last_command (const struct replica *replica);
/* Whether the machine's own files belong to a later version than its code. */
bool replica_machine_is_ahead (const struct replica *replica);
void replica_machine_switched (struct replica *replica, uint64_t version,
                               uint64_t hash);
void replica_machine_set_limits (struct replica *replica,
                                 struct wire_session_limits limits);
/* Expires the least recently used sessions above a limit that was lowered. */
void replica_machine_expire_excess (struct replica *replica);

/* ---- machine.c: starting from a snapshot ------------------------------ */
/* Whether the machine lacks the state of a snapshot. A machine that stores its
** state itself may have a later one. */
bool replica_machine_needs (const struct replica *replica, raft_index index);
/* The machine was restored, or reset: it has no state of its own any more. */
void replica_machine_was_reset (struct replica *replica);
/* The state of the machine is that of 'index': applying continues there. */
void replica_machine_continue (struct replica *replica, raft_index index,
                               raft_time time);
/* Takes over sessions, result hash and versions of a snapshot. *old receives
** the previous session table. */
void replica_machine_adopt (struct replica *replica,
                            const struct replica_meta *meta,
                            struct session_table *old);
/* Results up to 'index' are in the result hash. If the machine has a later
** state, the results in between are missing, and the hash is not compared. */
void replica_machine_hash_from (struct replica *replica, raft_index index);
/* Fills in the result hash and the versions for a snapshot. */
void replica_machine_describe (const struct replica *replica,
                               struct replica_meta *meta);

/* ---- apply.c, committed.c --------------------------------------------- */
/* The engine has committed entries. 'ticket' names the LOAD that read them; 0:
** they are in the cache. */
void replica_apply (struct replica *replica, raft_index first, uint32_t count,
                    uint64_t ticket);
/* Drops committed entries that the snapshot being installed covers. False: call
** again later. */
bool replica_apply_skip (struct replica *replica);
bool replica_process_apply (struct replica *replica);
/* Frees expired sessions, some in each loop iteration. */
bool replica_process_sessions (struct replica *replica);
/* A new iteration of the runtime's loop: long work may take its next step. */
void replica_apply_on_time (struct replica *replica);
raft_time replica_apply_deadline (const struct replica *replica);
/* Whether the machine is applying a batch of entries. */
bool replica_is_applying (const struct replica *replica);
/* Whether all committed entries are applied, and the engine has been told. */
bool replica_has_applied (const struct replica *replica);
/* Whether the engine has not been told yet what was applied. */
bool replica_has_unreported (const struct replica *replica);
/* Returns the first index that the cache must keep for applying; 0: none. */
raft_index replica_apply_next (const struct replica *replica);
/* Answers a request whose command was applied before, in the same session.
** False: it was not, or its result is gone. */
bool replica_answer_applied (struct replica *replica,
                             const struct replica_caller *caller,
                             uint64_t session, uint64_t sequence);
/* A request was answered: frees its buffer if it is large. */
void replica_request_done (struct machine_request *request);

/* ---- divergence.c ----------------------------------------------------- */
/* There is a new leader: reports the latest result hashes to it. */
void replica_report_hashes (struct replica *replica);
void replica_on_result_hash (struct replica *replica, raft_id from,
                             const struct wire_result_hash *hash);
/* Stops this member, which differs from a majority since one of the entries
** from 'first' to 'last'. A leader steps down first. */
void replica_stop_diverged (struct replica *replica, raft_index first,
                            raft_index last, const char *why);
/* Whether results differ between members, and no majority agrees. */
bool replica_is_diverged (const struct replica *replica);

RAFT_HIDDEN_END

#endif
