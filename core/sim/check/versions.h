/* SPDX-License-Identifier: MIT
**
** versions.h - checks of machine versions. The version "in force" at a log
** index is the one that the committed entries up to that index have activated
** last. The checks derive it from the log instead of trusting any member.
**
** An upgrade takes two log entries: VERSION proposes new code for the machine,
** and SWITCH accepts or rejects that code.
**
**   first_version           version 1 of a used cluster is proposed only after
**                           every member has started with the same machine file
**   nothing_between         a leader that has appended VERSION appends no other
**                           entry before SWITCH
**   switch_follows_version  a SWITCH entry directly follows a VERSION entry
**   version_of_index        a command is applied with the active version
**   version_in_snapshot     a snapshot restores the version that was active
**                           at the snapshot's index
**   answer_of_version       a client's answer comes from the active version
**   answer_of_upgrade       an upgrade is proposed at most once, and the answer
**                           to its request agrees with the SWITCH entry
**   refused_is_untouched    a refused upgrade does not change the machine's
**                           state */

#ifndef RAFT_SIM_CHECK_VERSIONS_H
#define RAFT_SIM_CHECK_VERSIONS_H

#include "port/machine.h"
#include "sim/simulation.h"

/* The check answer_of_upgrade must know which upgrade request produced a
** VERSION entry, but the entry has no field for a request id. The entry does
** store the unrelated limit session_bytes. So the simulator tags request 'id'
** by setting that limit to SIM_UPGRADE_TAG(id). Requests are tagged only with
** the simulator option 'forwards', under which followers forward upgrade
** requests to the leader. */
#define SIM_UPGRADE_TAG(id) (((uint64_t)1 << 30) + (id))

struct check_versions;
struct replica_status;
struct sim_operation;

/* Frees the state of these checks. Accepts NULL. */
void sim_check_versions_free (struct check_versions *versions);

/* Records VERSION and SWITCH entries, and checks their order. Call this for
** every new entry, when the leader 'member' has appended it at 'index'. */
void sim_check_version_entry (struct simulation *sim,
                              const struct sim_member *member,
                              raft_index index);
/* Checks that the member reports the machine version that the log prescribes at
** its applied index. */
void sim_check_version_status (struct simulation *sim,
                               const struct sim_member *member,
                               const struct replica_status *status);
/* Checks that commands are applied with the machine version in force. Call this
** before the member's machine performs 'request'. */
void sim_check_version_request (struct simulation *sim,
                                struct sim_member *member,
                                const struct machine_request *request);
/* Checks that the version in force answered a client's operation. The test
** machine (sim/member/machine_versions.h) puts its version before each answer;
** this function removes that prefix from operation->bytes. */
void sim_check_version_answer (struct simulation *sim,
                               struct sim_operation *operation);
/* Checks that the upgrade request 'id' was answered with RAFT_OK if and only if
** a leader accepted the upgrade. 'status' is the answer; RAFT_EUNKNOWN (outcome
** unknown) is never a violation. */
void sim_check_upgrade_answer (struct simulation *sim, uint32_t id, int status);

#endif
