/* SPDX-License-Identifier: MIT
**
** versions.h - checks of machine versions. They read the version in force from
** the committed entries, and do not ask any member.
**
**   first_version           all members have run the file of version 1
**   nothing_between         a leader appends only SWITCH after its VERSION
**   switch_follows_version  and appends SWITCH nowhere else
**   version_of_index        a command is applied with the version in force
**   version_in_snapshot     a snapshot restores the version of its index
**   answer_of_version       a client's answer comes from the version in force
**   refused_is_untouched    a refused upgrade leaves the state as it was */

#ifndef RAFT_SIM_CHECK_VERSIONS_H
#define RAFT_SIM_CHECK_VERSIONS_H

#include "port/machine.h"
#include "sim/simulation.h"

struct check_versions;
struct replica_status;
struct sim_operation;

RAFT_HIDDEN_BEGIN

/* Accepts NULL. */
void sim_check_versions_free (struct check_versions *versions);

/* The entry at 'index' has appeared for the first time, in its leader's log. */
void sim_check_version_entry (struct simulation *sim,
                              const struct sim_member *member,
                              raft_index index);
/* To be called after each event of a member that has a state. */
void sim_check_version_status (struct simulation *sim,
                               const struct sim_member *member,
                               const struct replica_status *status);
/* The member's machine is about to perform a request. */
void sim_check_version_request (struct simulation *sim,
                                struct sim_member *member,
                                const struct machine_request *request);
/* Checks what the machine of editions.h adds to an answer, and removes it. */
void sim_check_version_answer (struct simulation *sim,
                               struct sim_operation *operation);

RAFT_HIDDEN_END

#endif
