/* SPDX-License-Identifier: MIT
**
** upgrade.h - random machine upgrades and related faults: changed machine
** files, and state conversions that run out of memory or never finish. */

#ifndef RAFT_SIM_FAULTS_UPGRADE_H
#define RAFT_SIM_FAULTS_UPGRADE_H

#include "sim/member/machine_versions.h"
#include "sim/simulation.h"

/* An upgrade converts the machine's state for the new code. This enum selects
** which of these conversions run out of memory on a member. */
enum sim_shortage {
  SIM_SHORT_OFF,
  SIM_SHORT_COPY, /* conversions that keep the old state in memory */
  SIM_SHORT_ANY
};

/* Whether the members run the upgradable test machine
** (member/machine_versions.h). */
bool sim_has_machine_versions (const struct simulation *sim);
/* Returns which variant of the test machine's code the member finds in its
** local file at this start. */
enum sim_edition sim_upgrade_file (struct sim_member *member);
/* A new cluster refuses commands until a majority runs the same code. If the
** options 'renamed' or 'sourceless' prevent that after the faults have ended,
** this function restarts the odd voters, as an operator would. */
void sim_upgrade_correct_files (struct simulation *sim);

/* Sends a request for a random upgrade to the leader. If the option 'forwards'
** is set, sends it to a random member, which forwards it to the leader. Does
** nothing while there is no leader. */
void sim_upgrade_draw (struct simulation *sim);
/* Makes the member's state conversions run out of memory. If 'is_on' is false,
** ends that fault and restarts the member if it is down. */
void sim_shortage_set (struct sim_member *member, bool is_on);

/* Returns whether the request is a state conversion that never ends
** (SIM_EDITION_ENDLESS) and has not been cancelled yet. */
bool sim_upgrade_goes_on (const struct sim_member *member,
                          const struct machine_request *request);
/* Returns whether the request converts the state for an upgrade and is to fail
** for lack of memory. If so, and the request has 'closes_first' set, this
** function also closes the machine, because such a conversion may close the old
** state before it builds the new one. */
bool sim_upgrade_lacks_memory (struct sim_member *member,
                               const struct machine_request *request);

#endif
