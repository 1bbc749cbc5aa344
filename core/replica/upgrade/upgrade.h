/* SPDX-License-Identifier: MIT
**
** upgrade.h - versions of the machine's code: the log says which one applies.
** Other directories call these functions; the state, struct replica_upgrade,
** is private (inside.h).
**
**   log        … │ u: VERSION 3                  │ u+1: SWITCH yes │ …
**   leader       │ holds all proposals           │ once members are ready
**   member    v2 │ converts a copy, and reports  │ drops v2        │ v3
**
** Rule: the log records the outcome. If each member had to reach it alone, a
**       conversion that never ends would stop the cluster for good.
** Rule: a VERSION without SWITCH yes at the next index is void. So a new
**       leader does nothing special: its no-op stands there.
** Rule: version 1 needs no SWITCH, because all members run it already. */

#ifndef RAFT_REPLICA_UPGRADE_UPGRADE_H
#define RAFT_REPLICA_UPGRADE_UPGRADE_H

#include "base/slice.h"
#include "wire/entry.h"
#include "wire/message.h"

struct replica;
struct replica_caller;
struct replica_status;
struct replica_upgrade;
struct status_map;

RAFT_HIDDEN_BEGIN

/* ---- upgrade.c -------------------------------------------------------- */
/* NULL: out of memory. */
struct replica_upgrade *replica_upgrade_new (const struct replica *replica);
void replica_upgrade_free (struct replica *replica);
bool replica_process_upgrade (struct replica *replica);
raft_time replica_upgrade_deadline (const struct replica *replica);
void replica_on_upgrade_report (struct replica *replica, raft_id from,
                                const struct wire_upgrade_report *report);
/* The member stops or closes: answers the operator, cancels a conversion. */
void replica_upgrade_fail (struct replica *replica);
/* Whether the machine has the right code for the next committed entry. */
bool replica_upgrade_admits (struct replica *replica, struct raft_slice next);
bool replica_upgrade_allows_queries (const struct replica *replica);
bool replica_upgrade_allows_snapshot (const struct replica *replica);
/* A received snapshot is about to replace the state: gives up a conversion,
** and entries that wait for their code. False: call again later. */
bool replica_upgrade_yield (struct replica *replica);

/* ---- versions.c ------------------------------------------------------- */
/* A VERSION or SWITCH entry is applied, as a batch of its own. False: the
** member has stopped. */
bool replica_versions_apply (struct replica *replica,
                             const struct wire_entry *entry);
/* The index of the oldest known version; 0: there is none. */
raft_index replica_versions_since (const struct replica *replica);
/* What a snapshot stores of the versions; borrowed. Empty: there is none. */
struct raft_slice replica_versions_stored (const struct replica *replica);
/* Takes over the encoded versions of a snapshot, which replica_code_load has
** accepted. */
void replica_versions_adopt (struct replica *replica,
                             struct raft_slice stored);

/* ---- code.c ----------------------------------------------------------- */
/* Opens the machine with the code for a state whose versions are 'stored',
** unless it runs that code. Calls 'done' once, perhaps at once; after a
** failure the member has stopped by then. */
void replica_code_load (struct replica *replica, struct raft_slice stored,
                        void (*done) (struct replica *replica));
/* The number of the version that the machine runs; 0: the member's own file. */
uint64_t replica_code_number (const struct replica *replica);
/* Whether the member was started without a machine file, and knows no version
** yet. */
bool replica_code_is_missing (const struct replica *replica);
/* Stops the member because it has no code for its machine. */
void replica_code_stop_missing (struct replica *replica);

/* ---- convert.c -------------------------------------------------------- */
/* Whether a request of the conversion is pending in the machine. */
bool replica_is_converting (const struct replica *replica);

/* ---- first.c ---------------------------------------------------------- */
/* An entry was added to the log, or found in it. */
void replica_first_version_note (struct replica *replica,
                                 struct raft_slice entry);
/* The log has lost its entries from 'first' on. */
void replica_first_version_cut (struct replica *replica, raft_index first);
/* The index of version 1 in the log, until it is applied; else 0. */
raft_index replica_first_version_index (const struct replica *replica);
/* The leader of a new cluster holds commands until it has written version 1. */
bool replica_first_version_holds (const struct replica *replica);

/* ---- decide.c --------------------------------------------------------- */
/* Whether this leader has accepted an upgrade, and not answered it yet. */
bool replica_is_upgrading (const struct replica *replica);
/* Whether the leader holds back all proposals, because its log ends with a
** VERSION entry. */
bool replica_upgrade_holds (const struct replica *replica);

/* ---- request.c, status.c ---------------------------------------------- */
void replica_admin_upgrade (struct replica *replica,
                            const struct replica_caller *caller,
                            struct wire_view params);
void replica_admin_version (struct replica *replica,
                            const struct replica_caller *caller,
                            struct wire_view params);
void replica_upgrade_get_status (const struct replica *replica,
                                 struct replica_status *status);
void replica_upgrade_map (const struct replica *replica,
                          struct status_map *map);

RAFT_HIDDEN_END

#endif
