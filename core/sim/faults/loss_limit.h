/* SPDX-License-Identifier: MIT
**
** loss_limit.h - limits on the data that faults may destroy.
**
** Invariant: fewer than half of the members are ever wiped or damaged, so that
**            a majority keeps everything that was committed.
**
** A member that has lost nothing, or only a snapshot that it can fetch from
** others, must start; otherwise the check must_start fails. A member that has
** lost data it needs must refuse to start and name the damaged file; otherwise
** the check must_halt fails.
**
** A lying disk counts as damaged, but nothing limits their number. Its member
** may refuse to start, or forget its votes and entries. That is safe as long as
** a peer tells it so before it takes part again (replica/members/position.c).
** Otherwise even a correct Raft can lose a write, and
** lua/raft/internal/harness/scenario/verdict/amnesia.lua judges it. */

#ifndef RAFT_SIM_FAULTS_LOSS_LIMIT_H
#define RAFT_SIM_FAULTS_LOSS_LIMIT_H

#include "base/types.h"

struct simulation;
struct sim_member;

/* Returns whether a fault is allowed to damage this member's files, given that
** a majority must keep its data. */
bool sim_loss_may_damage (const struct simulation *sim, raft_id member);
/* Whether the member's directory may be replaced by an empty one. Every other
** member must have stored the incarnation (unique id) of the old directory; a
** member without that id could not detect the replacement. */
bool sim_loss_may_wipe (const struct simulation *sim, raft_id member);
/* Returns NULL if so. Otherwise returns why not: "lost", "changed", "quorum",
** or "unmet" if member *stranger would not notice. */
const char *sim_loss_obstacle (const struct simulation *sim, raft_id member,
                               raft_id *stranger);
/* To be called when the member's disk begins to lie. */
void sim_loss_on_lie (struct sim_member *member);
/* Whether a disk has lied, and half or more of the members have lost data. */
bool sim_loss_lacks_quorum (const struct simulation *sim);
/* Counts a member that was wiped or damaged. */
void sim_loss_count (struct simulation *sim);

/* Checks that the member started, or refused to start, as the damage to its
** files requires. 'status' is RAFT_OK, or the error with which it stopped. */
void sim_loss_check_start (struct simulation *sim,
                           const struct sim_member *member, int status);

#endif
