/* SPDX-License-Identifier: MIT
**
** upgrade.h - upgrades the machine's code. The log records each version of the
** code, so all members change to a new version at the same index. In an
** upgrade, each member converts its state to the new code. Other directories
** call these functions; the state, struct replica_upgrade, is private
** (internal.h).
**
**   log        … │ u: VERSION 3                  │ u+1: SWITCH yes │ …
**   leader       │ holds back all proposals      │ once members are ready
**   member    v2 │ converts a copy, and reports  │ drops v2        │ v3
**
** Rule: the leader decides whether an upgrade succeeds, and logs that decision.
**       The leader can thus reject new code whose conversion never ends, which
**       would otherwise block every member for good.
** Rule: a VERSION entry has no effect unless the next entry is a SWITCH that
**       accepts it. A new leader's no-op therefore cancels an undecided
**       upgrade.
** Rule: machine version 1, the first in the log, needs no SWITCH. It only
**       records the code that the members were started with. */

#ifndef RAFT_REPLICA_UPGRADE_UPGRADE_H
#define RAFT_REPLICA_UPGRADE_UPGRADE_H

#include "base/slice.h"
#include "replica/members/members.h"
#include "wire/entry.h"
#include "wire/message.h"

struct replica;
struct replica_caller;
struct replica_status;
struct replica_upgrade;
struct status_map;

/* ---- upgrade.c -------------------------------------------------------- */
/* Returns NULL if memory runs out. */
struct replica_upgrade *replica_upgrade_new (const struct replica *replica);
void replica_upgrade_free (struct replica *replica);
bool replica_process_upgrade (struct replica *replica);
raft_time replica_upgrade_deadline (const struct replica *replica);
void replica_on_upgrade_report (struct replica *replica, raft_id from,
                                const struct wire_upgrade_report *report);
/* Called when the member stops or closes. Cancels any conversion, and fails an
** operator's upgrade request if one is pending. */
void replica_upgrade_fail (struct replica *replica);
/* Returns whether the machine runs the right code to apply 'next', the next
** committed entry. If not, the caller must try again later. */
bool replica_upgrade_admits (struct replica *replica, struct raft_slice next);
/* Applies a VERSION or SWITCH entry. Returns false if the member has
** stopped. */
bool replica_upgrade_apply (struct replica *replica,
                            const struct wire_entry *entry);

/* ---- first.c ---------------------------------------------------------- */
struct replica_own_machine replica_own_machine (const struct replica *replica);
/* Claims the activity FIRST while this leader of a new cluster delays commands
** in order to log version 1 before them. After that delay, refuses the queued
** commands of a machine with ticks. Call this before proposals are passed
** on. */
void replica_first_version_hold (struct replica *replica);

/* ---- request.c, status.c, request.c ------------------------------------ */
void replica_admin_forward (struct replica *replica,
                            const struct replica_caller *caller,
                            struct wire_view params);
void replica_admin_upgrade (struct replica *replica,
                            const struct replica_caller *caller,
                            struct wire_view params);
void replica_admin_version (struct replica *replica,
                            const struct replica_caller *caller,
                            struct wire_view params);
void replica_admin_note_file (struct replica *replica,
                              const struct replica_caller *caller,
                              struct wire_view params);
void replica_upgrade_get_status (const struct replica *replica,
                                 struct replica_status *status);
void replica_upgrade_map (const struct replica *replica,
                          struct status_map *map);

/* Called before a received snapshot replaces the state. Cancels any conversion,
** and skips the committed entries that were waiting for a change of the
** machine's code, since the snapshot covers them. Returns false if this
** function has to be called again later. */
bool replica_upgrade_yield (struct replica *replica);
/* Resets the conversion after the proposed version was activated, rejected or
** superseded by a snapshot. */
void replica_convert_reset (struct replica *replica);

#endif
