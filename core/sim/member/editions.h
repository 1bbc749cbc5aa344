/* SPDX-License-Identifier: MIT
**
** editions.h - the register machine with versions, for runs with upgrades.
**
** Its code is only a name, that of an edition. The state is the registers and
** a *lineage*, which each conversion changes. Every answer shows both:
**
**   [version, edition, lineage, answer of the registers]
**
** So a command that is applied with other code, or after a conversion too many
** or too few, has another result. */

#ifndef RAFT_SIM_MEMBER_EDITIONS_H
#define RAFT_SIM_MEMBER_EDITIONS_H

#include "port/machine.h"
#include "wire/rpc.h"

enum sim_edition {
  SIM_EDITION_FIRST,    /* the members' own file */
  SIM_EDITION_SECOND,   /* version 1 of a log without commands */
  SIM_EDITION_THIRD,
  SIM_EDITION_IN_PLACE, /* cannot be converted beside the old state */
  SIM_EDITION_RAISES,   /* its conversion raises an error */
  SIM_EDITION_ENDLESS,  /* its conversion never ends */
  SIM_EDITION_UNSTEADY, /* its conversion differs between members */
  SIM_EDITION_RENAMED,  /* the first edition under another name */
  SIM_EDITION_NONE
};

RAFT_HIDDEN_BEGIN

/* Makes a machine whose own file is 'file'. NULL: out of memory. */
struct machine *sim_editions_new (raft_id member, enum sim_edition file);

const char *sim_edition_name (enum sim_edition edition);
/* Appends the code with this name. Errors: RAFT_ENOMEM. */
int sim_edition_encode (struct raft_buffer *out, struct wire_view name);
enum sim_edition sim_edition_of (struct wire_view code);

RAFT_HIDDEN_END

#endif
