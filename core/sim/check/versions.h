/* SPDX-License-Identifier: MIT
**
** versions.h - checks of machine versions. The checks derive the active version
** from the committed entries instead of trusting any member.
**
**   first_version           all members have run the file of machine version 1
**   nothing_between         a leader appends only SWITCH after its VERSION
**   switch_follows_version  a SWITCH entry directly follows its VERSION
**   version_of_index        a command is applied with the version in force
**   version_in_snapshot     a snapshot restores the version of its index
**   answer_of_version       a client's answer comes from the version in force
**   answer_of_upgrade       an upgrade is proposed at most once, and is
**                           activated or not as its operator was told
**   refused_is_untouched    a refused upgrade leaves the state as it was */

#ifndef RAFT_SIM_CHECK_VERSIONS_H
#define RAFT_SIM_CHECK_VERSIONS_H

#include "port/machine.h"
#include "sim/simulation.h"

/* With the option 'forwards', the upgrade request 'id' sets the limit
** session_bytes to this value, by which its VERSION entry is recognised. */
#define SIM_UPGRADE_TAG(id) (((uint64_t)1 << 30) + (id))

struct check_versions;
struct replica_status;
struct sim_operation;

RAFT_HIDDEN_BEGIN

/* Accepts NULL. */
void sim_check_versions_free (struct check_versions *versions);

/* To be called when the entry at 'index' first appears in the log of the leader
** that created it. */
void sim_check_version_entry (struct simulation *sim,
                              const struct sim_member *member,
                              raft_index index);
/* Checks that the member reports the machine version that the log prescribes at
** its applied index. */
void sim_check_version_status (struct simulation *sim,
                               const struct sim_member *member,
                               const struct replica_status *status);
/* To be called before the member's machine performs a request. Checks that
** commands are applied with the right machine version. */
void sim_check_version_request (struct simulation *sim,
                                struct sim_member *member,
                                const struct machine_request *request);
/* Checks the version information that the test machine (member/editions.h) adds
** to an answer, and strips that information from the answer. */
void sim_check_version_answer (struct simulation *sim,
                               struct sim_operation *operation);
/* Checks the status with which the upgrade request 'id' was answered. */
void sim_check_upgrade_answer (struct simulation *sim, uint32_t id, int status);

RAFT_HIDDEN_END

#endif
