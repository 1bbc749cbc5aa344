/* SPDX-License-Identifier: MIT
**
** admin_request.h - simulates the requests that an operator sends to a running
** member through admin.sock.
**
** The simulator counts the member's answers as successes or failures. It stores
** only the answer to the latest upgrade request, in struct sim_machine. A
** member that is down, recovering or paused does not receive the request. */

#ifndef RAFT_SIM_MEMBER_ADMIN_REQUEST_H
#define RAFT_SIM_MEMBER_ADMIN_REQUEST_H

#include "sim/member/member.h"

/* Asks for a new configuration. 'voters' and 'learners' are sets of members:
** bit i is member i. */
void sim_admin_set_members (struct sim_member *member, uint32_t voters,
                            uint32_t learners);
/* Sends the request 'how', an enum sim_self, for member 'id'. A move changes
** only the port, and the simulated network ignores ports. */
void sim_admin_set_self (struct sim_member *member, raft_id id, unsigned how);
/* Asks for a leadership transfer to 'to'; RAFT_ID_NONE: the leader selects the
** member. */
void sim_admin_transfer (struct sim_member *member, raft_id to);
/* Asks for a snapshot of the state machine. */
void sim_admin_snapshot (struct sim_member *member);
/* Asks for one ERASE entry of the erasure 'id'. */
void sim_admin_erase (struct sim_member *member, uint64_t id);
/* Asks for a machine upgrade. If the run uses the built-in test machine,
** action->bytes holds the name of an edition (machine_versions.h). Otherwise it
** holds the new code, encoded as in the request. */
void sim_admin_upgrade (struct sim_member *member,
                        const struct sim_action *action);
void sim_admin_on_answer (struct sim_member *member,
                          const struct wire_rpc *answer);

#endif
